namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in what drives a replica: its log, the state machine, acknowledgements.</summary>
internal static class ReplicaBugs
{
    private const string ApplyQueue = "KvStore.Core/Node/Replicas/ApplyQueue.cs";
    private const string ClusterTime = "KvStore.Core/Node/Runtime/ClusterTime.cs";
    private const string Partition = "KvStore.Core/Node/Replicas/Replica.cs";
    private const string ReplicaWrites = "KvStore.Core/Node/Replicas/Writes/ReplicaWrites.cs";
    private const string WriteEntry = "KvStore.Core/Node/StateMachine/WriteEntry.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("vote-not-logged", "term and vote survive a crash",
            new PlantedEdit(
                Partition, "if (ready.MustPersistHardState) _shard.Log.AddHardState(this, ready.HardState!.Value);",
                "if (ready.MustPersistHardState && _raft.Role != RaftRole.Follower) _shard.Log.AddHardState(this, ready.HardState!.Value);")),
        new("fast-ack-unsynced", "a fast write is acknowledged when the primary's disk has it",
            new PlantedEdit(
                Partition, "Writes.Add(index, _raft.Term, ticks, write);",
                "Writes.Add(index, _raft.Term, ticks, write); Writes.OnDurable(index, Store, Context.Self, _shard.NowNs);")),
        new("timestamps-run-back", "timestamps increase along a log",
            new PlantedEdit(Partition, "Context.ProvenTicks(_lastTicks) + 1", "Context.Clock.IsKnown ? 0 : _lastTicks + 1"))
        {
            Story = "A_primary_whose_clock_is_behind",
        },
        new("clock-followed-alone", "a clock that jumps alone lets nothing expire",
            new PlantedEdit(
                ClusterTime, "offset == Unknown ? Math.Min(clock.WallMs - BootMs, Volatile.Read(ref _earliestMs)) : offset",
                "offset >= Unknown ? Math.Min(clock.WallMs - BootMs, Volatile.Read(ref _earliestMs)) : offset"))
        {
            Story = "ClusterTimeTests",
        },
        new("own-clock-within-limit", "a clock that is off within max_clock_skew lets nothing expire",
            new PlantedEdit(
                ClusterTime, "Math.Clamp(_offsetMs, lower, upper)", "Math.Abs(own - lower) <= maxSkewMs ? own : Math.Clamp(_offsetMs, lower, upper)"))
        {
            Story = "A_clock_that_is_off_within_the_limit",
        },
        new("condition-at-append", "a condition is decided when the entry is applied",
            new PlantedEdit(
                Partition, "header.Write(payload);",
                """
                header.Write(payload);
                using (var view = Store.Pin())
                {
                    foreach (var op in EntryOperations.Of(payload))
                    {
                        var found = view.TryGet(op.Key, false, out var info, out _) && !info.IsDead((long)(ticks >> 16));
                        var expected = Transport.WireRevisions.FromWire(op.Condition.Revision);
                        var holds = op.Condition.Kind switch
                        {
                            ConditionKind.IfAbsent => !found,
                            ConditionKind.IfVersion => found && info.Revision.Version == expected.Version,
                            ConditionKind.IfRevision => found && info.Revision == expected,
                            _ => true,
                        };
                        if (holds) continue;
                        var current = found ? info.Revision : Revision.None;
                        write.Completion.Complete(write, new WriteEnd(WriteVerdict.ConditionFailed, current, false, default, default));
                        return;
                    }
                }
                """),
            new PlantedEdit(WriteEntry, "if (Holds(operation, found, info.Revision)) continue;", "continue;")),
        new("batch-judged-by-first", "every condition of a batch has to hold",
            new PlantedEdit(
                WriteEntry, "if (Holds(operation, found, info.Revision)) continue;", "if (at > 0 || Holds(operation, found, info.Revision)) continue;")),
        new("batch-refused-in-part", "of a batch that is refused nothing is written",
            new PlantedEdit(
                WriteEntry, "store.Skip(payload.Length);",
                """
                if (!outcome.Applied)
                {
                    foreach (var operation in EntryOperations.Of(payload))
                    {
                        if (operation.Condition.Kind != ConditionKind.None) break;
                        var info = InfoOf(operation, entry.Version, header.Timestamp, header.Fast);
                        if (operation.Kind == WriteKind.Put) store.Put(entry.Version.Index, operation.Key, operation.Value, info);
                    }
                }

                store.Skip(payload.Length);
                """)),
        new("expiry-by-wall-clock", "what an entry does depends on no clock",
            new PlantedEdit(ApplyQueue, "writes.IsAwaited(index, term)", "(Planted.WallMs = shard.Context.Clock.WallMs) > 0 && writes.IsAwaited(index, term)"),
            new PlantedEdit(WriteEntry, "entry.TimeMs", "Planted.WallMs")),
        new("lose-parked-entry", "an entry that waits for the disk is applied after all",
            new PlantedEdit(
                ApplyQueue, "Park(EntryKinds.Of(payload).RecordsFor(store, index, payload, isAwaited));\n                return;",
                "store.Publish(new AppliedState(index, term, Math.Max(store.Applied.LogTime, EntryHeader.Read(payload).Ticks))); "
                + "raft.OnApplied(index); continue;")),
        new("acked-by-everybody", "acked_by names who has it on disk",
            new PlantedEdit(
                ApplyQueue, "member.Replica != raft.Self && raft.TryGetProgress(member.Replica, out var progress) && progress.Match >= index",
                "member.Replica != raft.Self")),
        new("not-applied-after-append", "not_applied is never said of what has an index",
            new PlantedEdit(
                ReplicaWrites, "Finish(writes[i], WriteEnd.Refused(verdict));", "Finish(writes[i], WriteEnd.Refused(WriteVerdict.Expired));")),
        new("fast-batch-shown-in-part", "a fast batch is shown as a whole before it is applied",
            new PlantedEdit(
                WriteEntry, "store.Overlay.Put(index, operation.Key, operation.Value, info);",
                """
                if (Planted.WallMs == (long)index.Value) continue;
                Planted.WallMs = (long)index.Value;
                store.Overlay.Put(index, operation.Key, operation.Value, info);
                """)),
        new("hash-of-a-later-state", "replicas are compared as they are after one entry",
            new PlantedEdit("KvStore.Core/Node/Scrub/ReplicaReader.cs", "_records ??= state.OpenFromDisk();", "_records ??= store.PinState().Open();")),
        new("hash-without-values", "a value that differs is found",
            new PlantedEdit("KvStore.Core/Node/Scrub/ReplicaDigest.cs", "!info.IsDead(HybridTime.MsOf(records.State.LogTime))", "false"))
        {
            Story = "DifferentReplicaTests",
        },
        new("overlay-kept-after-cut", "a fast write that was cut is not shown any more",
            new PlantedEdit(Partition, "Store.Overlay.Truncate(from);", ""))
        {
            Story = "Until_they_are_merged_they_hide_nothing",
        },
    ];
}
