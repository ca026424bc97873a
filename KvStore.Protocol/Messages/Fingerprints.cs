using System.Buffers.Binary;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The fingerprints of revoked secrets and used invitations. They end a message or a block, as a u64 each.
/// </summary>
internal static class Fingerprints
{
    /// <summary>They take 64 KiB. Beyond this number, a cluster forgets the oldest.</summary>
    public const int MaxCount = 8_192;

    /// <param name="hash">The hash of a secret, or the signature of an invitation.</param>
    public static ulong Of(ReadOnlySpan<byte> hash) => BinaryPrimitives.ReadUInt64LittleEndian(hash);

    /// <summary>Returns the fingerprints of the secrets that a token admits.</summary>
    public static IEnumerable<ulong> Of(AccessToken token) =>
        new[] { token.Hash, token.NextHash }
            .Where(hash => !hash.IsEmpty && !hash.Span.SequenceEqual(AccessToken.NoHash.Span))
            .Select(hash => Of(hash.Span));

    public static void Write(ref WireWriter writer, IEnumerable<ulong> fingerprints)
    {
        foreach (var fingerprint in fingerprints) writer.UInt64(fingerprint);
    }

    public static ulong[] Read(ref WireReader reader)
    {
        var fingerprints = new ulong[Math.Min(reader.Remaining / sizeof(ulong), MaxCount)];
        for (var i = 0; i < fingerprints.Length; i++) fingerprints[i] = reader.ReadUInt64();
        return fingerprints;
    }
}
