using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// What clients asked of one node, or of all nodes of a cluster.
/// <code>u32 reads, u32 writes, u32 failures, u32 median us, u32 p99 us</code>
/// </summary>
public sealed record Traffic
{
    /// <summary>The window of the counts.</summary>
    public const int Seconds = 10;

    public static readonly Traffic None = new();

    /// <summary>How many reads were answered in the last ten seconds. A key that does not exist is an answer.</summary>
    public uint Reads { get; init; }

    /// <summary>How many writes were answered in the last ten seconds.</summary>
    public uint Writes { get; init; }

    /// <summary>How many requests were refused, or have an unknown outcome.</summary>
    public uint Failures { get; init; }

    /// <summary>The median latency, or 0 if there were no requests.</summary>
    public uint MedianUs { get; init; }

    /// <summary>The 99th percentile of the latency.</summary>
    public uint P99Us { get; init; }

    /// <summary>Adds the counts of two nodes. Quantiles cannot be added, but the greater one is a bound for both.</summary>
    public static Traffic operator +(Traffic one, Traffic other) => new()
    {
        Reads = one.Reads + other.Reads,
        Writes = one.Writes + other.Writes,
        Failures = one.Failures + other.Failures,
        MedianUs = Math.Max(one.MedianUs, other.MedianUs),
        P99Us = Math.Max(one.P99Us, other.P99Us),
    };

    internal void Encode(ref WireWriter writer)
    {
        writer.UInt32(Reads);
        writer.UInt32(Writes);
        writer.UInt32(Failures);
        writer.UInt32(MedianUs);
        writer.UInt32(P99Us);
    }

    internal static Traffic Decode(ref WireReader reader) => new()
    {
        Reads = reader.ReadUInt32(),
        Writes = reader.ReadUInt32(),
        Failures = reader.ReadUInt32(),
        MedianUs = reader.ReadUInt32(),
        P99Us = reader.ReadUInt32(),
    };
}
