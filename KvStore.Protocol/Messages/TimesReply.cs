using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>When one node did its part of a request: each time in microseconds before the reply, 0 = it did not do this.</summary>
internal readonly record struct NodeTimes
{
    public required ushort Node { get; init; }

    /// <summary>The node to which it forwarded the request. 0 = it served the request itself, or never had it.</summary>
    public ushort PassedTo { get; init; }

    /// <summary>When the request arrived.</summary>
    public uint Arrived { get; init; }

    /// <summary>When the node forwarded the request, or queued it locally.</summary>
    public uint Routed { get; init; }

    /// <summary>When a write was appended to the WAL, or a get began to read the disk.</summary>
    public uint Begun { get; init; }

    /// <summary>When the primary learned that a majority has the write, or still follows it.</summary>
    public uint Confirmed { get; init; }

    public uint Answered { get; init; }

    /// <summary>When the first record of the write's group commit was appended to the WAL.</summary>
    public uint Gathered { get; init; }

    /// <summary>When the WAL was synced.</summary>
    public uint Synced { get; init; }

    /// <summary>The number of records in the group commit.</summary>
    public uint Records { get; init; }

    /// <summary>Returns the same times as seen later.</summary>
    public NodeTimes After(uint us) => this with
    {
        Arrived = Older(Arrived, us),
        Routed = Older(Routed, us),
        Begun = Older(Begun, us),
        Confirmed = Older(Confirmed, us),
        Answered = Older(Answered, us),
        Gathered = Older(Gathered, us),
        Synced = Older(Synced, us),
    };

    internal void Write(ref WireWriter element)
    {
        element.UInt16(Node);
        element.UInt16(PassedTo);
        foreach (var time in (ReadOnlySpan<uint>)[Arrived, Routed, Begun, Confirmed, Answered, Gathered, Synced, Records]) element.UInt32(time);
    }

    internal static NodeTimes Read(ref WireReader element) => new()
    {
        Node = element.ReadUInt16(),
        PassedTo = element.ReadUInt16(),
        Arrived = element.ReadUInt32(),
        Routed = element.ReadUInt32(),
        Begun = element.ReadUInt32(),
        Confirmed = element.ReadUInt32(),
        Answered = element.ReadUInt32(),
        Gathered = element.ReadUInt32(),
        Synced = element.ReadUInt32(),
        Records = element.ReadUInt32(),
    };

    private static uint Older(uint time, uint us) => time == 0 ? 0 : (uint)Math.Min((ulong)time + us, uint.MaxValue);
}

/// <summary>
/// The answer to a <see cref="TimesRequest"/>.
/// <code>
/// u32 microseconds that the node has worked on the answer, list of nodes, each:
///       u16 node, u16 passed to, then u32 each: arrived, routed, begun, confirmed, answered, gathered, synced, records
/// </code>
/// </summary>
internal sealed record TimesReply(uint WorkedUs, IReadOnlyList<NodeTimes> Nodes)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt32(WorkedUs);
        writer.List(Nodes, static (ref WireWriter element, NodeTimes node) => node.Write(ref element));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    internal static TimesReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new TimesReply(reader.ReadUInt32(), reader.ReadList(NodeTimes.Read, Limits.MaxNodes));
    }
}
