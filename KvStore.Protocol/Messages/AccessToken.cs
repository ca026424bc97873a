using System.Security.Cryptography;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Admits the clients that know its secret. The cluster stores only the hash.
/// <code>
/// string name, u8 role, list of bytes prefix, bytes hash, bytes next hash, u64 end
/// </code>
/// </summary>
/// <param name="Name">Unique in the cluster.</param>
/// <param name="Role">What it allows.</param>
internal sealed record AccessToken(string Name, AccessRole Role)
{
    /// <summary>The name of the token for anonymous callers, including those that do not encrypt.</summary>
    public const string Anybody = "anybody";

    public const int SecretBytes = 16;

    public const int MostNameBytes = 64;

    /// <summary>The maximum number of tokens in a cluster.</summary>
    public const int Most = 1_000;

    /// <summary>The maximum number of prefixes of a token, including those that it may only read.</summary>
    public const int MostPrefixes = 16;

    /// <summary>The code with which the cluster refuses to store a token whose secret it has revoked.</summary>
    internal const KvError SecretRevoked = KvError.ConditionFailed;

    /// <summary>The key prefixes that the token allows. Empty = all keys.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Prefixes { get; init; } = [];

    /// <summary>Further prefixes, which the token may only read. They need <see cref="Prefixes"/>.</summary>
    internal IReadOnlyList<ReadOnlyMemory<byte>> ReadPrefixes { get; init; } = [];

    /// <summary>SHA-256 of the secret.</summary>
    public required ReadOnlyMemory<byte> Hash { get; init; }

    /// <summary>The hash of a second secret that is to replace the first. Empty if there is none.</summary>
    public ReadOnlyMemory<byte> NextHash { get; init; }

    /// <summary>When the token expires, in cluster time: milliseconds since the Unix epoch. 0 = never.</summary>
    public ulong EndsMs { get; init; }

    /// <summary>When <see cref="EndsMs"/> was set, or 0 if that is unknown. Only the topology has it.</summary>
    internal ulong IssuedMs { get; init; }

    /// <summary>When it last gained a right to read, or 0 if that is unknown. Only the topology has it.</summary>
    internal ulong ReadsSinceMs { get; init; }

    /// <summary>Both hashes. The value changes with each change of a secret.</summary>
    public ReadOnlyMemory<byte> Secrets => (byte[])[.. Hash.Span, .. NextHash.Span];

    /// <summary>Whether a rotation is unfinished, so that both secrets are valid.</summary>
    public bool IsBeingReplaced => !NextHash.IsEmpty;

    /// <summary>A hash that no known secret has.</summary>
    public static ReadOnlyMemory<byte> NoHash { get; } = new byte[SHA256.HashSizeInBytes];

    /// <summary>Whether the token has the rights of a role. Write and Backup each include Read.</summary>
    internal bool Allows(AccessRole needed) => needed <= AccessRole.Read ? Role >= needed : Role == needed;

    /// <summary>Returns the token with only its second secret.</summary>
    public AccessToken Replaced() => this with { Hash = NextHash, NextHash = default };

    /// <summary>Returns why no token can have this name, or null.</summary>
    internal static string? FaultOfName(string name) =>
        name.Length is > 0 and <= MostNameBytes && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_')
            ? null
            : $"the name of a token has 1 to {MostNameBytes} letters, digits, dots, hyphens or underscores";

    public static byte[] HashOf(ReadOnlySpan<byte> secret) => SHA256.HashData(secret);

    /// <param name="hash">From <see cref="HashOf"/>.</param>
    public bool Has(ReadOnlySpan<byte> hash) =>
        CryptographicOperations.FixedTimeEquals(Hash.Span, hash) | CryptographicOperations.FixedTimeEquals(NextHash.Span, hash);

    internal void Encode(ref WireWriter writer)
    {
        writer.String(Name);
        writer.UInt8((byte)Role);
        EncodePrefixes(ref writer, Prefixes);
        writer.Bytes16(Hash.Span);
        writer.Bytes16(NextHash.Span);
        writer.UInt64(EndsMs);
    }

    /// <summary>Ends a message or an element. Without read prefixes, it adds no bytes.</summary>
    internal void EncodeReadPrefixes(ref WireWriter writer)
    {
        if (ReadPrefixes.Count > 0) EncodePrefixes(ref writer, ReadPrefixes);
    }

    internal AccessToken WithReadPrefixesFrom(ref WireReader reader) =>
        reader.Remaining == 0 ? this : this with { ReadPrefixes = DecodePrefixes(ref reader) };

    /// <summary>Writes an element of a list whose readers all have the cluster's feature level.</summary>
    internal static void EncodeWhole(ref WireWriter element, AccessToken token)
    {
        token.Encode(ref element);
        var hasTimes = token.IssuedMs != 0 || token.ReadsSinceMs != 0;
        if (token.ReadPrefixes.Count > 0 || hasTimes) EncodePrefixes(ref element, token.ReadPrefixes);
        if (hasTimes) element.UInt64(token.IssuedMs);
        if (token.ReadsSinceMs != 0) element.UInt64(token.ReadsSinceMs);
    }

    internal static AccessToken DecodeWhole(ref WireReader element) =>
        Decode(ref element).WithReadPrefixesFrom(ref element) with
        {
            IssuedMs = element.Remaining == 0 ? 0 : element.ReadUInt64(),
            ReadsSinceMs = element.Remaining == 0 ? 0 : element.ReadUInt64(),
        };

    /// <summary>
    /// Writes an element of a list, as snapshots store it. The role Backup is written as Monitor, and a further byte has
    /// the real role. The read prefixes come last.
    /// </summary>
    internal static void EncodeListed(ref WireWriter element, AccessToken token)
    {
        var isBackup = token.Role == AccessRole.Backup;
        (isBackup ? token with { Role = AccessRole.Monitor } : token).Encode(ref element);
        if (isBackup || token.ReadPrefixes.Count > 0) element.UInt8((byte)token.Role);
        token.EncodeReadPrefixes(ref element);
    }

    internal static AccessToken DecodeListed(ref WireReader element)
    {
        var token = Decode(ref element);
        if (element.ReadUInt8() == (byte)AccessRole.Backup) token = token with { Role = AccessRole.Backup };
        return token.WithReadPrefixesFrom(ref element);
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static AccessToken Decode(ref WireReader reader)
    {
        var name = reader.ReadString();
        var role = reader.ReadUInt8() is >= 1 and <= 4 and var known
            ? (AccessRole)known
            : throw new WireException(WireError.Malformed, "this release does not know the role of a token");
        return new AccessToken(name, role)
        {
            Prefixes = DecodePrefixes(ref reader),
            Hash = reader.ReadBytes16() is { Length: SHA256.HashSizeInBytes } hash
                ? hash.ToArray()
                : throw new WireException(WireError.Malformed, "a token without the hash of its secret"),
            NextHash = reader.ReadBytes16() is { Length: 0 or SHA256.HashSizeInBytes } next
                ? next.ToArray()
                : throw new WireException(WireError.Malformed, "the second hash of a token has the wrong length"),
            EndsMs = reader.ReadUInt64(),
        };
    }

    private static void EncodePrefixes(ref WireWriter writer, IReadOnlyList<ReadOnlyMemory<byte>> prefixes) =>
        writer.List(prefixes, static (ref element, prefix) => element.Bytes16(prefix.Span));

    private static ReadOnlyMemory<byte>[] DecodePrefixes(ref WireReader reader) =>
        reader.ReadList<ReadOnlyMemory<byte>>(static (ref element) => element.ReadBytes16().ToArray(), MostPrefixes);
}
