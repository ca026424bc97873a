using KvStore.Core.Node;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// A moment at which a node knew too few clocks to outvote a wrong one. It then counts a new time to live from the latest clock, and its status says that
/// records expire late.
/// </summary>
internal readonly record struct ClockTie(ushort Node, long AtNs, long LateMs)
{
    /// <summary>Returns the ties of those nodes that hold replicas.</summary>
    public static IEnumerable<ClockTie> Of(IEnumerable<KvNode> nodes, long nowNs) =>
        from node in nodes
        let clock = node.Replicas.FirstOrDefault()?.Context.Clock
        where clock is not null
        let lateMs = clock.TtlBeginsMs(0) - clock.WallMs
        where lateMs > 0
        select new ClockTie(node.Self.Value, nowNs, lateMs);
}
