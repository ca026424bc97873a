using System.Buffers.Binary;
using System.Diagnostics;

namespace KvStore.Protocol.Wire;

/// <summary>
/// The W3C trace context of a request (https://www.w3.org/TR/trace-context/): 16 bytes of trace id and 8 of parent span id, in the order in
/// which their hexadecimal text shows them, and one byte of trace flags.
/// </summary>
public readonly record struct TraceContext(UInt128 TraceId, ulong SpanId, byte Flags)
{
    public const int Size = 16 + 8 + 1;

    /// <summary>Trace ids with only zeros are invalid for W3C, so they mean "no trace" here.</summary>
    public bool IsNone => TraceId == UInt128.Zero;

    /// <summary>Whether the caller records this trace.</summary>
    internal bool IsSampled => (Flags & 1) != 0 && !IsNone;

    /// <summary>Parses a traceparent header. As W3C requires, a malformed one counts as absent.</summary>
    internal static TraceContext Parse(string? traceParent)
    {
        // A version after 00 may append fields to the four known ones.
        const int KnownLength = 55;
        if (traceParent is { Length: > KnownLength } and not ['0', '0', ..] && traceParent[KnownLength] == '-')
            traceParent = traceParent[..KnownLength];
        return ActivityContext.TryParse(traceParent, null, out var context) ? Of(context) : default;
    }

    internal static TraceContext Of(in ActivityContext context)
    {
        Span<byte> ids = stackalloc byte[16 + 8];
        context.TraceId.CopyTo(ids[..16]);
        context.SpanId.CopyTo(ids[16..]);
        return new TraceContext(BinaryPrimitives.ReadUInt128BigEndian(ids), BinaryPrimitives.ReadUInt64BigEndian(ids[16..]), (byte)context.TraceFlags);
    }
}
