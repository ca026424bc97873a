using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using static KvStore.Tests.Protocol.Messages.RandomMessages;
using static KvStore.Tests.Protocol.Messages.RandomValues;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>The history of etcd's keys, on the wire and in the store.</summary>
internal static class HistoryTargets
{
    private static readonly byte[] s_afterAllKeys = [.. Enumerable.Repeat(byte.MaxValue, 1 << 16)];

    public static IEnumerable<IDecoderTarget> All =>
    [
        Target("history-request", ["HistoryRequest.Decode"], r => Bytes(RandomRequest(r).Encode), b => Bytes(HistoryRequest.Decode(b.Span).Encode)),
        Target("history-reply", ["HistoryReply.Decode", "HistoryChange.DecodeAll", "HistoryChange.DecodeWithin", "HistoryRecord.Decode"],
            r => Bytes(RandomReply(r).Encode), b => Bytes(HistoryReply.Decode(b.Span).Encode)),
        Target("history-row", ["EtcdHistoryRow.Decode"],
            r => Encoded(new EtcdHistoryRow(new LogIndex(U64(r)), r.Next(5) == 0 ? null : [.. RandomList(r, 4, RandomChange)])),
            b => Encoded(EtcdHistoryRow.Decode(b.Span, new KeyRange(default, s_afterAllKeys)))),
        Target("deleted-ranges", ["DeletedRanges.Decode"],
            r => Encoded(new DeletedRanges(r.Next(), r.Next(), [.. RandomList(r, 4, one => (new KeyRange(Blob(one, 9), Blob(one, 9)), one.NextInt64()))])),
            b => Encoded(DeletedRanges.Decode(b.Span))),
    ];

    private static DecoderTarget Target(string name, string[] covers, Func<Random, byte[]> valid, Func<ReadOnlyMemory<byte>, byte[]> again) => new()
    {
        Name = name,
        Covers = covers,
        Valid = valid,
        Read = body => Decoded.Of(again(body)),
        Refuses = [typeof(WireException)],
        RoundTrips = true,
    };

    private static byte[] Encoded(EtcdHistoryRow row)
    {
        var output = SpareBuffers.Rent();
        row.Encode(output);
        var bytes = output.Written.ToArray();
        SpareBuffers.Return(output);
        return bytes;
    }

    private static byte[] Encoded(DeletedRanges deleted) => Bytes(output =>
    {
        var writer = new WireWriter(output);
        deleted.Encode(ref writer);
        writer.Complete();
    });

    private static HistoryRequest RandomRequest(Random r) => new(new KeyRange(Blob(r, 30), Blob(r, 30)), r.NextInt64())
    {
        IsAt = r.Next(2) == 0,
        IsLogIndex = r.Next(2) == 0,
        WaitMs = (uint)r.Next(),
        Part = r.Next(2) == 0 ? null : (ushort)r.Next(),
    };

    private static HistoryReply RandomReply(Random r) =>
        new(r.NextInt64(), r.NextInt64(), U64(r)) { Next = r.NextInt64(), Oldest = r.Next(2), Changes = RandomList(r, 4, RandomChange) };

    private static HistoryChange RandomChange(Random r) => new(Blob(r, 30), RandomRecord(r), r.Next(2) == 0 ? null : RandomRecord(r), r.Next(2) == 0);

    private static HistoryRecord RandomRecord(Random r) =>
        new(RandomMessages.Revision(r), r.NextInt64(), r.NextInt64(), r.Next(3), U64(r), r.Next(3) == 0 ? null : Blob(r, 60));
}
