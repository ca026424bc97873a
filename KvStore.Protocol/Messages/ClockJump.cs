using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A step of the cluster time. Both times are in milliseconds since the Unix epoch.</summary>
/// <param name="Witness">The only node that has reported it so far. 0 if it is confirmed.</param>
internal sealed record ClockJump(long FromMs, long ToMs, ushort Witness = 0)
{
    /// <summary>Clocks that differ by no more count as equal.</summary>
    public const long ToleranceMs = 3_000;

    /// <summary>Whether no node saw it. A node only found the log ahead of the clocks, so the step may be larger.</summary>
    public bool IsInferred { get; init; }

    /// <summary>Whether it happened while the node was down. It may be listed twice, or too large.</summary>
    public bool IsInDowntime { get; init; }

    public bool Matches(ClockJump other) =>
        Math.Abs(FromMs - other.FromMs) <= ToleranceMs && Math.Abs(ToMs - other.ToMs) <= ToleranceMs;

    /// <summary>u64 from, u64 to, u16 witness, u8 1 = inferred, u8 1 = in a downtime.</summary>
    public static void Encode(ref WireWriter writer, ClockJump jump)
    {
        writer.UInt64((ulong)jump.FromMs);
        writer.UInt64((ulong)jump.ToMs);
        writer.UInt16(jump.Witness);
        writer.Bool(jump.IsInferred);
        writer.Bool(jump.IsInDowntime);
    }

    public static ClockJump Decode(ref WireReader reader) =>
        new(ReadTime(ref reader), ReadTime(ref reader), reader.ReadUInt16())
        {
            IsInferred = reader.ReadBool(),
            IsInDowntime = reader.ReadBool(),
        };

    /// <summary>A time has 48 bits, as in a timestamp, so sums of steps cannot overflow.</summary>
    private static long ReadTime(ref WireReader reader)
    {
        var timeMs = reader.ReadUInt64();
        return timeMs >> 48 == 0 ? (long)timeMs : throw new WireException(WireError.Malformed, "a time is too large");
    }
}
