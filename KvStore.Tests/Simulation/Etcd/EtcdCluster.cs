using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Three simulated nodes with history on. Each call runs the world until it is answered by the first node.</summary>
internal sealed class EtcdCluster : IDisposable
{
    public const long Second = 1_000_000_000;

    public EtcdCluster(NodeOptions? options = null)
    {
        Cluster = new SimCluster(1, 3, 16, options ?? SimCluster.SmallOptions with { EtcdHistoryMs = 10_000 }).Led(3 * Second);
        Call(new EtcdCall { Enable = new EmptyRequest() }, EmptyResponse.Parser);
    }

    public SimCluster Cluster { get; }

    /// <summary>The first kept revision on each running node.</summary>
    public IEnumerable<long> OldestRows => Cluster.Running.Select(node =>
    {
        using var view = node.StoreOf(Cluster.PartitionOf("{etcd}"))!.PinBoth();
        return new EtcdHistoryView(view, mayWait: true).OldestRow();
    });

    /// <exception cref="EtcdException">The call has failed.</exception>
    public T Call<T>(EtcdCall call, MessageParser<T> parser)
        where T : IMessage<T> => parser.ParseFrom(CallReply.Decode(Send(call)).Span);

    public byte[] Send(EtcdCall call) =>
        Cluster.BodyOf(Cluster.Send(1, EtcdValidation.Of(call).MayWrite ? FrameType.EtcdWrite : FrameType.EtcdRead, call.ToByteArray()));

    /// <summary>Runs one transaction, and returns its revision. "-KEY" deletes, and "KEY" puts.</summary>
    public long Write(params IEnumerable<string> changes) => Write(changes.Select(change => change[0] == '-' ? Op(Delete(change[1..])) : Op(Put(change, "v"))));

    /// <summary>Runs as many transactions as the operations need, and returns the last revision.</summary>
    public long Write(IEnumerable<RequestOp> operations) =>
        operations.Chunk(128).Max(some => Call(new EtcdCall { Txn = new TxnRequest { Success = { some } } }, TxnResponse.Parser).Header.Revision);

    public RangeResponse Read(RangeRequest range) => Call(new EtcdCall { Range = range }, RangeResponse.Parser);

    public long Grant(long id, long ttl = 600) => Call(new EtcdCall { LeaseGrant = new LeaseGrantRequest { ID = id, TTL = ttl } }, LeaseResponse.Parser).TTL;

    /// <param name="keys">A key that ends with * stands for its prefix.</param>
    public HistoryReply History(string keys, long from, ushort? part = null)
    {
        var request = new HistoryRequest(EtcdKeys.RangeOf(Keys(keys).Key.Span, Keys(keys).End.Span), from) { Part = part };
        return HistoryReply.Decode(Cluster.BodyOf(Cluster.Send(1, FrameType.History, request.Encode)));
    }

    public void RunFor(int seconds) => Cluster.World.RunFor(seconds * Second);

    public void Dispose() => Cluster.Dispose();
}
