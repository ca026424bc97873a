using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Answers a <see cref="HistoryRequest"/>. All revisions are etcd revisions.
/// <code>u64 current, u64 compacted, u64 next, u64 oldest, u64 term, then each <see cref="HistoryChange"/> up to the end of the body</code>
/// </summary>
/// <param name="Current">The newest revision. It includes every strong write that was acknowledged before the request.</param>
/// <param name="Compacted">The revision of the last Compact call, or 0. A new watch must not begin below it.</param>
/// <param name="Term">The Raft term of the primary.</param>
internal sealed record HistoryReply(long Current, long Compacted, ulong Term)
{
    /// <summary>The first revision that the reply does not cover. For a record at a revision, it is the one after that revision.</summary>
    public required long Next { get; init; }

    /// <summary>0, unless the history no longer reaches back to the request. It is then the oldest revision that a request may name.</summary>
    public long Oldest { get; init; }

    /// <summary>In the order of the log. A reply splits a revision only if the request allows that.</summary>
    public IReadOnlyList<HistoryChange> Changes { get; init; } = [];

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64((ulong)Current);
        writer.UInt64((ulong)Compacted);
        writer.UInt64((ulong)Next);
        writer.UInt64((ulong)Oldest);
        writer.UInt64(Term);
        foreach (var change in Changes) change.Encode(ref writer);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static HistoryReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (current, compacted, next, oldest) = ((long)reader.ReadUInt64(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64());
        return new HistoryReply(current, compacted, reader.ReadUInt64()) { Next = next, Oldest = oldest, Changes = HistoryChange.DecodeAll(ref reader) };
    }
}
