using System.Text;
using KvStore.Core.Primitives;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;
using Shouldly;

namespace KvStore.Tests.Simulation.Backup;

/// <summary>
/// Saves a chain in memory as kvctl does, and runs the world meanwhile. It compares each restore point with what the
/// most advanced replicas had at the moment of its cut.
/// </summary>
internal sealed class SimBackup(SimLink link) : IDisposable
{
    private const long TimeoutMs = 2_500;

    private UInt128 _lastId;
    private long _latestMs;

    public RestorePoint? Point { get; private set; }

    /// <summary>The records of the newest restore point.</summary>
    public Dictionary<string, string> Records { get; private set; } = [];

    /// <summary>How many partitions the increments had in full, and how many as changes.</summary>
    public (int Full, int Incremental) Partitions { get; private set; }

    private SimCluster Cluster => link.Cluster;

    /// <summary>Saves a restore point, which must succeed within a few attempts.</summary>
    public SnapshotEnd Save()
    {
        for (var left = 20; !TrySave(); left--, Cluster.World.RunFor(1_000_000_000)) left.ShouldBePositive(Cluster.Told);
        return Point!.End;
    }

    /// <param name="limitMs">The longest pause. With 0, each partition is pinned without one.</param>
    public bool TrySave(ushort limitMs = 900)
    {
        var count = Cluster.Topology.PartitionCount;
        var cut = new CutAttempt(Point?.End.Partitions ?? new SnapshotPartition[count], limitMs);
        var (states, pins, pinned, awaited) = (new State?[count], new CutReply[count], 0, 0);
        SendAll(cut.ToAll(limitMs == 0 ? CutAction.Pin : CutAction.Probe));
        Await(() => awaited == 0);
        if (cut.Failure is null && pinned == count && TryAppend(pins))
        {
            // Without a pause, a partition may have advanced before its answer arrived.
            Compare([.. states.Select((state, at) => limitMs > 0 || state?.Index == Point!.End.Partitions[at].Index ? state : null)]);
            return true;
        }

        foreach (var (at, pin) in pins.Index().Where(pin => pin.Item.Node != 0))
            link.Send(pin.Node, FrameType.Cut, new CutRequest(CutAction.Drop, (ushort)at, pin.Node, pin.Export).Encode, TimeoutMs, (_, _) => { });
        return false;

        void SendAll(CutRequest[] requests)
        {
            awaited += requests.Length;
            foreach (var request in requests)
                link.Send(link.Prefer(link.AnyNode()), FrameType.Cut, request.Encode, TimeoutMs, (body, failure) => Take(request, body, failure));
        }

        void Take(CutRequest request, byte[]? body, KvException? failure)
        {
            var reply = CutReply.Decode(body);
            if (reply.Node != 0) (pins[request.Partition], pinned) = (reply, pinned + 1);
            if (request.Action == CutAction.Latch && pinned == count) states = [.. Cluster.Topology.Partitions.Select(StateOf)];
            if (request.Action == CutAction.Pin) states[request.Partition] = StateOf(new PartitionId(request.Partition));
            else SendAll(cut.OnAnswer(request, reply, failure, (ulong)link.NowMs));
            awaited--;
        }
    }

    public void Dispose() => Point?.Dispose();

    private static string Text(ReadOnlySpan<byte> bytes) => Encoding.UTF8.GetString(bytes);

    private void Await(Func<bool> condition) => Cluster.World.RunUntil(condition, 60_000_000_000).ShouldBeTrue(Cluster.Told);

    private State? StateOf(PartitionId partition)
    {
        if (Cluster.Running.Select(node => node.Storage.Find(partition)).MaxBy(store => store?.Applied.Index) is not { } newest) return null;
        using var records = newest.PinRecords();
        var state = new State(records.State.Index.Value, []);
        for (; !records.IsAtEnd; records.Next())
            if (records.Info is { IsTombstone: false, Lease: 0 })
                state.Records.Add(new(Text(records.Key), Text(records.Value), records.Info.ExpiresAtMs));
        return state;
    }

    private bool TryAppend(CutReply[] pins)
    {
        using var file = new MemoryStream();
        using var block = new FrameBuffer();
        var writer = new SnapshotWriter(file, new SnapshotHead(++_lastId, 1, (ushort)pins.Length, 0, ""));
        if (Point is not null) writer.Follow(Point.Head.Id);
        var (parts, awaited) = (new SnapshotPartition[pins.Length], pins.Length);
        for (ushort at = 0; at < pins.Length; at++) Read(new ExportRequest(at, pins[at].Node, pins[at].Export), default);
        Await(() => awaited == 0);
        if (Array.Exists(parts, part => part.Attempt == 0)) return false;
        writer.Complete(new SnapshotEnd((ulong)link.NowMs, parts));
        _latestMs = Math.Max(_latestMs, (long)pins.Max(pin => pin.TimeMs));
        var (bytes, incremental) = (file.ToArray(), pins.Count(pin => pin.IsIncremental));
        if (Point is not null) Partitions = (Partitions.Full + pins.Length - incremental, Partitions.Incremental + incremental);
        Point?.Add(new ChainFile("increment", Point.Increments + 1, link.NowMs), () => new MemoryStream(bytes));
        Point ??= new RestorePoint("snapshot", new MemoryStream(bytes));
        return true;

        void Read(ExportRequest request, SnapshotTally tally) => link.Send(request.Node, FrameType.Export, request.Encode, TimeoutMs, (body, _) =>
        {
            var part = body is null ? null : ExportReply.Decode(body);
            if (part is not { More: true }) awaited--;
            if (part is null) return;
            SnapshotPart.Pack(block, request.Partition, 1, request.Number, part.Records.Span);
            writer.Append(block);
            tally += SnapshotTally.Of(part.Records.Span);
            var pin = pins[request.Partition];
            if (part.More) Read(request with { Number = request.Number + 1 }, tally);
            else parts[request.Partition] = new SnapshotPartition(1, request.Number + 1, part.Term, part.Index, tally).With(pin);
        });
    }

    private void Compare(State?[] states)
    {
        var restored = Point!.Records().Select(put => new Record(Text(put.Key.Span), Text(put.Value.Span), (long)put.ExpiresAtMs)).ToList();
        Records = restored.ToDictionary(record => record.Key, record => record.Value);
        var expected = states.OfType<State>().SelectMany(state => state.Records).ToHashSet();
        restored.Where(record => states[Cluster.PartitionOf(record.Key).Value] is not null)
            .Where(record => !expected.Remove(record) || record.HasExpired((long)Point.End.Partitions[Cluster.PartitionOf(record.Key).Value].TimeMs)).ToList()
            .ShouldBeEmpty($"increment {Point.Increments} has these records, and the cluster had not\n{Cluster.Told}");

        // Each primary judges expiry by its own clock.
        expected.Where(record => !record.HasExpired(_latestMs)).ShouldBeEmpty($"increment {Point.Increments} lacks these\n{Cluster.Told}");
    }

    private sealed record State(ulong Index, List<Record> Records);

    private sealed record Record(string Key, string Value, long ExpiresAtMs)
    {
        public bool HasExpired(long nowMs) => ExpiresAtMs != 0 && ExpiresAtMs <= nowMs;
    }
}
