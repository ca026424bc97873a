using System.Text;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>Whatever the clocks did earlier, the planner of kvctl must roll a fresh mistake in a prefix back.</summary>
internal sealed class RollbackCheck(SimCluster cluster)
{
    private const string Prefix = SimulationRun.LastWritesPrefix + "/app/";
    private const string Old = Prefix + "old";
    private const string Recent = Prefix + "recent";
    private const string Added = Prefix + "added";

    public int RestoredKeys { get; private set; }

    public void Begin()
    {
        cluster.BodyOf(cluster.SendChange(1, new ChangeRequest.EnableHistory(Encoding.UTF8.GetBytes(Prefix))));
        cluster.Write(WriteOperation.Put(Old, "old"));
    }

    public IEnumerable<string> Problems()
    {
        (string Key, string? Value)[] good = [(Old, "old"), (Recent, "recent"), (Added, null)];
        cluster.Write(WriteOperation.Put(Recent, "recent"));
        cluster.World.RunFor(AgedCluster.SecondNs);
        var point = new HistoryPoint(cluster.TrueMs());
        cluster.World.RunFor(AgedCluster.SecondNs);
        cluster.Write(good.Select(record => WriteOperation.Put(record.Key, "mistake")));
        if (RollBack(point) is { } refusal)
        {
            var jumps = string.Join("\n  ", cluster.Topology.Jumps.All);
            yield return $"the rollback to {point.TimeMs} is refused: {refusal}\n  {jumps}";
            yield break;
        }

        foreach (var (key, value) in good)
        {
            var read = GetReply.DecodeSingle(cluster.BodyOf(cluster.Get(cluster.Contact(), key)));
            if (read.ValueText == value) RestoredKeys++;
            else yield return $"after the rollback, {key} is {read}, and not {value ?? "absent"}";
        }
    }

    /// <summary>Returns why it was refused, or null. All tasks are complete at once, so no other thread runs.</summary>
    private string? RollBack(HistoryPoint point)
    {
        var reader = new KeyHistoryReader(cluster.Topology.Level, cluster.Topology.PartitionCount, request =>
            Task.FromResult(KeyHistoryReply.Decode(
                cluster.BodyOf(cluster.Send(cluster.Contact(), FrameType.KeyHistory, request.Encode)))));
        var planner = new UndoPlanner(
            reader, keys => Task.FromResult<IReadOnlyList<ReadResult>>(cluster.Read(keys)), cluster.TrueMs());
        try
        {
            var plan = planner.RollBackAsync(Encoding.UTF8.GetBytes(Prefix), point).GetAwaiter().GetResult();
            cluster.Write(plan.Steps.Select(step => step.Write).OfType<WriteOperation>());
            return null;
        }
        catch (KvException refusal)
        {
            return refusal.Message;
        }
    }
}
