using KvStore.Tests.Daemon.Backup;
using KvStore.Tests.Simulation.Backup;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in cuts, increments and chains.</summary>
internal static class BackupBugs
{
    private const string Node = "KvStore.Core/Node/Backup/Requests/";
    private const string Writes = "KvStore.Core/Node/Replicas/Writes/";
    private const string Storage = "KvStore.Core/Storage/";
    private const string Ctl = "KvStore.Daemon/Backup/";
    private const string Export = Node + "Export.cs";
    private const string Release = Node + "CutRelease.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        Told("cut-without-latch", "writes wait for a cut", nameof(CutTests),
            new PlantedEdit(
                Writes + "Latch.cs", "return IsCut || (Reads is null && EtcdKeys.Contains(key));",
                "return Reads is null && EtcdKeys.Contains(key);")),
        Told("cut-released-early", "no partition is released before all are pinned", nameof(CutTests),
            new PlantedEdit(
                Ctl + "CutAttempt.cs", "Failure ??= failure;",
                "if (request.Action == CutAction.Latch) return [new(CutAction.Release, request.Partition, reply.Node, reply.Export)];")),
        Told("cut-pinned-before-grant", "a cut has the writes before its latch", nameof(CutTests),
            new PlantedEdit(
                Node + "RoutedCut.cs", "replica.Latches.Acquire(latch);",
                "replica.Latches.Acquire(latch); latch.IsGranted = true; Pin(latch);")),
        Told("cut-pinned-when-read", "a cut has no later write", nameof(CutTests),
            new PlantedEdit(Export, "pinned.OpenUserRecords(since)", "from.Store.PinState().OpenUserRecords(since)")),
        Told("cut-not-confirmed", "a quorum confirms the primary after the release", nameof(CutTests),
            new PlantedEdit(Release, "Await(ReadConsistency.Quorum);", "Await(ReadConsistency.Nearest);")),
        Told("cut-confirmed-elsewhere", "a new primary confirms no cut", nameof(CutTests),
            new PlantedEdit(
                Release, "Refuse(request, \"a quorum did not confirm the primary\");",
                "request.Reply(FrameType.CutReply, default(CutReply).Encode);")),
        Told("cut-confirmed-later", "a later term confirms no cut", nameof(CutTests),
            new PlantedEdit(
                Release, "Refuse(request, \"a quorum did not confirm the primary\");",
                "from.Shard.Context.Scheduler.PostAfter(100_000_000, new Io.WorkItem(() => Await(ReadConsistency.Quorum)));"),
            new PlantedEdit(Release, "from.Shard.ReplicaOf(partition).Raft.Term != latch.Term", "false")),
        Told("cut-outlives-latch", "an expired latch proves nothing", nameof(CutTests),
            new PlantedEdit(Release, "Refuse(request, \"the pause has timed out, or a merge has ended it\");", "Release();")),
        Told("cut-survives-merge", "a merge ends a cut", nameof(CutTests),
            new PlantedEdit(
                Writes + "Latches.cs", "latch.IsReleased || latch.IsGranted",
                "latch.IsReleased || (latch.IsGranted && !latch.IsCut)")),
        Told("cut-passes-fast-write", "fast writes wait for a cut", nameof(CutTests),
            new PlantedEdit(Writes + "Latches.cs", "IsEmpty || write.IsSystem || write.IsDetached", "IsEmpty || write.IsSystem || write.Fast")),
        Told("changes-by-timestamp", "a merged write is a change", nameof(IncrementTests),
            new PlantedEdit(
                Export, "IsIncremental && records.Cursor.Index <= since",
                "IsIncremental ? (long)(info.Revision.Timestamp.Ticks >> 16) <= Planted.WallMs : (Planted.WallMs = timeMs) < 0")),
        Told("changes-unfiltered", "an increment has no older record", nameof(IncrementTests),
            new PlantedEdit(Export, "IsIncremental && records.Cursor.Index <= since", "false")),
        Told("changes-lack-tombstone", "the older value does not return", nameof(IncrementTests),
            new PlantedEdit(Export, "isAbsent && !IsIncremental", "isAbsent && (!IsIncremental || info.IsTombstone)")),
        Told("changes-lack-expired", "the older value does not return", nameof(IncrementTests),
            new PlantedEdit(Export, "isAbsent && !IsIncremental", "isAbsent && (!IsIncremental || info.ExpiresAtMs != 0)")),
        Told("changes-lack-leased", "the older value does not return", nameof(IncrementTests),
            new PlantedEdit(Export, "isAbsent && !IsIncremental", "isAbsent && (!IsIncremental || info.Lease != 0)")),
        Told("changes-ignore-horizon", "a dropped tombstone means a full export", nameof(IncrementTests),
            new PlantedEdit(Storage + "PinnedState.cs", "_view!.GcHorizon <= since", "true")),
        Told("changes-horizon-off-by-one", "a dropped tombstone means a full export", nameof(IncrementTests),
            new PlantedEdit(Storage + "PinnedState.cs", "_view!.GcHorizon <= since", "_view!.GcHorizon <= since.Next")),
        Told("changes-ignore-recovery", "a forced recovery means a full export", nameof(IncrementTests),
            new PlantedEdit(Storage + "PinnedState.cs", "State.Index.Value - since.Value < 1UL << 31", "true")),
        Told("changes-ignore-old-copy", "indexes that are used again mean a full export", nameof(IncrementTests),
            new PlantedEdit(Node + "Exports.cs", "from.Store.HasDiverged(since, sinceLogTime)", "false")),
        Told("changes-skip-old-table", "a table without its newest index is read", nameof(IncrementTests),
            new PlantedEdit(
                Storage + "Table/TableProperties.cs", "hasIndexes ? Take(bytes, ref at) : long.MaxValue",
                "hasIndexes ? Take(bytes, ref at) : 0")),
        Told("changes-by-perishable", "a table with a new put is read", nameof(IncrementTests),
            new PlantedEdit(Storage + "Table/TableFile.cs", "section.NewestIndex", "section.NewestPerishable")),
        Told("chain-layers-full", "a full partition replaces all before it", nameof(IncrementTests),
            new PlantedEdit(Ctl + "ChainMerge.cs", "_replaced.Contains(reader.Partition)", "false")),
        Told("chain-expires-first", "an expired record hides older ones", nameof(IncrementTests),
            new PlantedEdit(Ctl + "ChainMerge.cs", "_changed.Add(hash)", "!hasExpired && _changed.Add(hash)")),
        Told("chain-trusts-names", "an increment follows the previous file", nameof(RestorePointTests),
            new PlantedEdit(Ctl + "RestorePoint.cs", "reader.Previous != Head.Id", "false")),
    ];

    private static PlantedBug Told(string name, string breaks, string story, params PlantedEdit[] edits) =>
        new(name, breaks, edits) { Story = $".{story}." };
}
