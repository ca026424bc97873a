using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>When a write is acknowledged.</summary>
public enum WriteMode : byte
{
    /// <summary>Acknowledged when one disk has it: the primary's or, in a detached write, that of another replica. It can lose a conflict.</summary>
    Fast = 1,

    /// <summary>Acknowledged when a majority has it on disk, and the primary has applied it. Strong writes are linearizable.</summary>
    Strong = 2,
}

/// <summary>Which state a read shows.</summary>
public enum ReadConsistency : byte
{
    /// <summary>
    /// The primary's own state, but only while it knows that it has no successor. It is never stale, so it fails
    /// without a majority. The answer says <see cref="Local"/>.
    /// </summary>
    Default = 0,

    /// <summary>
    /// The primary's own state, without asking the others. It may be stale. If the primary cannot be reached, another
    /// replica answers, and the answer says <see cref="Nearest"/>.
    /// </summary>
    Local = 1,

    /// <summary>A linearizable read: the primary confirms its leadership with a majority first (Raft's ReadIndex).</summary>
    Quorum = 2,

    /// <summary>The state of any replica. It may be stale, and the result says by how much at most.</summary>
    Nearest = 3,
}

/// <summary>What is known about the effect of a write.</summary>
public enum Outcome : byte
{
    /// <summary>The request was not a write.</summary>
    None = 0,
    /// <summary>The write has taken effect.</summary>
    Applied = 1,

    /// <summary>The write has no effect now, and never will.</summary>
    NotApplied = 2,

    /// <summary>The write may have an effect, now or later.</summary>
    Unknown = 3,
}

/// <summary>The display names of these values, and the checks of received ones.</summary>
internal static class ConsistencyNames
{
    public static string Name(this WriteMode mode) => mode == WriteMode.Strong ? "strong" : "fast";

    public static string Name(this ReadConsistency consistency) => consistency switch
    {
        ReadConsistency.Quorum => "quorum",
        ReadConsistency.Nearest => "nearest",
        _ => "local",
    };

    public static string Name(this Outcome outcome) => outcome switch
    {
        Outcome.Applied => "applied",
        Outcome.NotApplied => "not_applied",
        Outcome.Unknown => "unknown",
        _ => "none",
    };

    /// <summary>Whether a replica may answer such a read without knowing that it is current.</summary>
    internal static bool MayBeStale(this ReadConsistency consistency) =>
        consistency is ReadConsistency.Local or ReadConsistency.Nearest;

    /// <summary>What an answer says if the read was served as requested.</summary>
    internal static ReadConsistency AsAchieved(this ReadConsistency consistency) =>
        consistency == ReadConsistency.Default ? ReadConsistency.Local : consistency;

    /// <summary>
    /// Makes an encoded default read a quorum read, which promises no less. A node below
    /// <see cref="FeatureLevel.ReadLeases"/> knows only that. Other requests stay as they are.
    /// </summary>
    internal static void ReplaceDefault(FrameType type, Span<byte> body)
    {
        if (type is FrameType.Get or FrameType.Scan && body is [(byte)ReadConsistency.Default, ..])
            body[0] = (byte)ReadConsistency.Quorum;
    }

    internal static WriteMode ReadWriteMode(this ref WireReader reader) => reader.ReadUInt8() switch
    {
        1 => WriteMode.Fast,
        2 => WriteMode.Strong,
        var other => throw new WireException(WireError.Malformed, $"{other} is not a write mode"),
    };

    internal static ReadConsistency ReadReadConsistency(this ref WireReader reader) => reader.ReadUInt8() switch
    {
        0 => ReadConsistency.Default,
        1 => ReadConsistency.Local,
        2 => ReadConsistency.Quorum,
        3 => ReadConsistency.Nearest,
        var other => throw new WireException(WireError.Malformed, $"{other} is not a read consistency"),
    };

    /// <summary>Values that only a newer release knows count as unknown.</summary>
    internal static Outcome ReadOutcome(this ref WireReader reader) => (Outcome)Math.Min(reader.ReadUInt8(), (byte)Outcome.Unknown);
}
