using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Identifies a strong write, so that it takes effect at most once, however often it is sent. It carries its own expiry, which a retry cannot change.
/// <code>u64 not after (milliseconds since the Unix epoch), 1 to 56 bytes of name</code>
/// As text: <c>1795360600000:order-7</c>. An id from <see cref="Of(Guid)"/> has no expiry of its own.
/// </summary>
/// <param name="Encoded">The bytes of the id. Empty = no id.</param>
public readonly partial record struct IdempotencyId(ReadOnlyMemory<byte> Encoded)
{
    /// <summary>The longest lifetime that an id should have, from the cluster time. The cluster has to remember an id until it expires.</summary>
    public const ulong LongestMs = 3_600_000;

    /// <summary>
    /// A node refuses an id only if its lifetime is longer than this. If clocks were hours ahead, clients that were connected then still count from that time.
    /// </summary>
    public const ulong LongestTakenMs = 24 * LongestMs;

    /// <summary>Stands in place of the expiry. The cluster remembers such an id for <see cref="LongestMs"/> from its first use.</summary>
    internal const ulong NoExpiry = ulong.MaxValue;

    private const int NameAt = sizeof(ulong);
    private const int UuidBytes = 16;

    public bool IsNone => Encoded.IsEmpty;

    public ulong NotAfterMs => IsNone ? 0 : EndOf(Encoded.Span);

    /// <param name="notAfterMs">The expiry, in milliseconds since the Unix epoch. The write cannot take effect from then on.</param>
    /// <param name="name">1 to 56 bytes.</param>
    public static IdempotencyId Of(ulong notAfterMs, ReadOnlySpan<byte> name)
    {
        var encoded = new byte[NameAt + name.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(encoded, notAfterMs);
        name.CopyTo(encoded.AsSpan(NameAt));
        return new IdempotencyId(encoded);
    }

    /// <summary>
    /// Returns the id for a UUID. A repeat within one hour of the first use gets the first outcome, and a later one is a new write.
    /// </summary>
    public static IdempotencyId Of(Guid uuid) => Of(NoExpiry, uuid.ToByteArray(bigEndian: true));

    /// <summary>Returns the expiry of an encoded id.</summary>
    public static ulong EndOf(ReadOnlySpan<byte> encoded) => BinaryPrimitives.ReadUInt64LittleEndian(encoded);

    /// <summary>Whether so many bytes can be an id.</summary>
    public static bool HasLength(int bytes) => bytes is > NameAt and <= Limits.RequestIdBytes;

    public static bool TryParse(ReadOnlySpan<byte> text, out IdempotencyId id)
    {
        id = Guid.TryParse(text, out var uuid) && uuid != Guid.Empty ? Of(uuid) : default;
        if (!id.IsNone) return true;
        var colon = text.IndexOf((byte)':');
        if (colon < 0 || !HasLength(NameAt + text.Length - colon - 1)) return false;
        if (!ulong.TryParse(text[..colon], NumberStyles.None, CultureInfo.InvariantCulture, out var notAfterMs)) return false;
        id = Of(Math.Min(notAfterMs, NoExpiry - 1), text[(colon + 1)..]);
        return true;
    }

    public override string ToString() =>
        IsNone ? ""
        : NotAfterMs == NoExpiry && Encoded.Length == NameAt + UuidBytes ? $"{new Guid(Encoded.Span[NameAt..], bigEndian: true)}"
        : string.Create(CultureInfo.InvariantCulture, $"{NotAfterMs}:{Encoding.UTF8.GetString(Encoded.Span[NameAt..])}");
}
