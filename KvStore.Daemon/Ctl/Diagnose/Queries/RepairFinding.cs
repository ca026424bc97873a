using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Queries;

/// <summary>Something that a node has found or replaced since `kvctl repair` began. See <see cref="RepairEvent"/>.</summary>
internal sealed record RepairFinding(string Node, RepairEventKind Kind, int Partition, string File)
{
    /// <param name="elapsed">The time since the command began. Older events belong to an earlier run.</param>
    public static IEnumerable<RepairFinding> Of(string node, RepairReply? reply, TimeSpan elapsed) => (reply?.Events ?? [])
        .Where(seen => Enum.IsDefined(seen.Kind) && seen.AgeMs <= elapsed.TotalMilliseconds)
        .Select(seen => new RepairFinding(node, seen.Kind, seen.Partition, seen.File));
}
