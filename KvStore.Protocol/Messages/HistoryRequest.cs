using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// Asks the primary of the <see cref="EtcdKeys"/> for their changes from a revision on, or for one key as it was at a revision.
/// <code>
/// u8 flags (1 at the revision, 2 the revision is a log index, 4 a part follows, 8 from a follower),
/// u64 revision, u32 wait in ms, bytes16 start, bytes16 end, u16 part
/// </code>
/// </summary>
/// <param name="Revision">An etcd revision. 0 asks only for the current one.</param>
internal sealed record HistoryRequest(KeyRange Keys, long Revision)
{
    /// <summary>Whether it asks for the record of the first key at the revision. The reply has that as its only change, or none.</summary>
    public bool IsAt { get; init; }

    /// <summary>Whether <see cref="Revision"/> is the index of a <see cref="WireRevision"/> instead.</summary>
    public bool IsLogIndex { get; init; }

    /// <summary>How long the primary waits for the revision, if that is still to come.</summary>
    public uint WaitMs { get; init; }

    /// <summary>
    /// The first part of the revision that is wanted. If the reply ends at the same revision, more parts follow. Null asks for
    /// whole revisions.
    /// </summary>
    internal ushort? Part { get; init; }

    /// <summary>
    /// Whether only the asked node's own replica answers, and only while it is a follower. No node passes this on.
    /// </summary>
    internal bool IsFromFollower { get; init; }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)((IsAt ? 1 : 0) | (IsLogIndex ? 2 : 0) | (Part is null ? 0 : 4) | (IsFromFollower ? 8 : 0)));
        writer.UInt64((ulong)Revision);
        writer.UInt32(WaitMs);
        writer.Bytes16(Keys.Start.Span);
        writer.Bytes16(Keys.End.Span);
        if (Part is { } part) writer.UInt16(part);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static HistoryRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var (flags, revision, waitMs) = (reader.ReadFlags(known: 15), (long)reader.ReadUInt64(), reader.ReadUInt32());
        var keys = new KeyRange(reader.ReadBytes16().ToArray(), reader.ReadBytes16().ToArray());
        ushort? part = (flags & 4) != 0 ? reader.ReadUInt16() : null;
        reader.End();
        if (revision < 0) throw new WireException(WireError.Malformed, "a revision has at most 63 bits");
        return new HistoryRequest(keys, revision)
        {
            IsAt = (flags & 1) != 0,
            IsLogIndex = (flags & 2) != 0,
            IsFromFollower = (flags & 8) != 0,
            WaitMs = waitMs,
            Part = part,
        };
    }
}
