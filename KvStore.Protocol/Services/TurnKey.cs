using System.Text;

namespace KvStore.Protocol.Services;

/// <summary>
/// The key of a service's turn, unless its command line names one: <c>kvd-turns/SERVICE/PREFIX</c>. Each token that may
/// read the prefix may use the key.
/// </summary>
internal static class TurnKey
{
    /// <summary>The limit for a token that may write only turns.</summary>
    public const int MaxValueBytes = 2 << 10;

    private static ReadOnlySpan<byte> Reserved => "kvd-turns/"u8;

    public static byte[] Of(string service, ReadOnlySpan<byte> prefix) =>
        [.. Reserved, .. Encoding.UTF8.GetBytes(service), (byte)'/', .. prefix];

    public static bool Contains(ReadOnlySpan<byte> key) =>
        key.StartsWith(Reserved) && key[Reserved.Length..].Contains((byte)'/');

    /// <param name="key">That of a turn.</param>
    public static ReadOnlySpan<byte> PrefixOf(ReadOnlySpan<byte> key) =>
        key[(Reserved.Length + key[Reserved.Length..].IndexOf((byte)'/') + 1)..];
}
