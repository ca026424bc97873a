namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes with leases, watches, and the operations that read stored values.</summary>
internal static class CoordinationBugs
{
    private const string Timers = "KvStore.Core/Node/Leases/Replicas/LeaseTimers.cs";
    private const string Queue = "KvStore.Core/Node/Watches/Replicas/LockQueue.cs";
    private const string FeedLog = "KvStore.Core/Node/Watches/Replicas/FeedLog.cs";
    private const string PollReader = "KvStore.Core/Node/Watches/Requests/PollReader.cs";
    private const string PartitionCopy = "KvStore.Protocol/Client/Watching/PartitionCopy.cs";
    private const string Machine = "KvStore.Core/Node/StateMachine/";
    private const string RevokeWhenDue = "if (nowNs >= _nextDueNs && nowNs - sinceNs >= GraceNs) RevokeExpired(nowNs);";

    public static IReadOnlyList<PlantedBug> All => [.. Leases, .. Locks, .. Watches, .. Batches];

    private static PlantedBug[] Leases =>
    [
        new("holder-counts-from-reply", "a holder counts from before it sent a renewal",
            new PlantedEdit("KvStore.Protocol/Client/Leasing/LeaseKeeper.cs", "_schedule.OnRenewed(sentMs);", "_schedule.OnRenewed(BootClock.NowMs);"))
        {
            Story = "HolderTimeTests",
        },
        new("holder-counts-from-retry", "a holder counts from the first attempt of a grant, because a repeat starts no timer",
            new PlantedEdit(
                "KvStore.Protocol/Client/Leasing/LockWaiter.cs", "new KvLock(client, key, lease, results[0].Revision, schedule)",
                "new KvLock(client, key, lease, results[0].Revision, new LeaseSchedule((long)options.Ttl.TotalMilliseconds, BootClock.NowMs))"))
        {
            Story = "HolderTimeTests",
        },
        new("expiry-without-version", "an expiry fails if a renewal enters the log first",
            new PlantedEdit(Timers, "WriteCondition.IfVersion(version.Term.Value, version.Index.Value)", "WriteCondition.None"))
        {
            Story = "A_renewal_that_enters_the_log_before_the_expiry_wins",
        },
        new("timer-survives-snapshot", "a Raft snapshot may bring other versions of leases",
            new PlantedEdit("KvStore.Core/Node/Replicas/Replica.cs", "Applies.OnInstalled();\n        Leases.Reset();", "Applies.OnInstalled();"))
        {
            Story = "A_lease_expires_at_a_primary_that_got_its_last_renewal_in_a_snapshot",
        },
        new("lease-timed-by-timestamp", "wall clocks do not time a lease",
            new PlantedEdit("KvStore.Core/Node/Leases/StateMachine/PlannedLease.cs", "!_isLeaseChanged",
                "(Planted.WallMs = (long)(entry.Header.Ticks >> 16)) > 0 && !_isLeaseChanged"),
            new PlantedEdit(Timers, "shard.Context.NowNs + (lease.TtlMs * 1_000_000)", "(Planted.WallMs + lease.TtlMs) * 1_000_000"),
            new PlantedEdit(Timers, RevokeWhenDue, "foreach (var due in _timers.Values) if (nowNs - sinceNs >= GraceNs && due.RetryAtNs <= nowNs "
                + "&& due.DueNs <= shard.Context.Clock.WallMs * 1_000_000) Revoke(due, nowNs);"))
        {
            Story = "A_jump_of_all_clocks_neither_ends_nor_prolongs_a_lease",
        },
        new("lease-without-grace", "a lease survives an outage of the cluster",
            new PlantedEdit(Timers, RevokeWhenDue, "if (nowNs >= _nextDueNs) RevokeExpired(nowNs);")),
        new("renewal-is-throttled", "renewals have a queue of their own, and share their syncs",
            new PlantedEdit("KvStore.Core/Node/Requests/Data/RoutedWrite.cs", "IsRenewal(view)", "false"))
        {
            Story = "Renewals_share_their_syncs",
        },
        new("every-early-renewal-passes", "frequent renewals share their syncs, too",
            new PlantedEdit(Timers, "change.IsGrant", "true"))
        {
            Story = "A_client_that_renews_very_often_gets_only_one_sync_of_its_own",
        },
        new("revoke-deletes-detached", "a revocation deletes only the keys that are still attached",
            new PlantedEdit("KvStore.Core/Node/Leases/StateMachine/PlannedLease.cs", "listed.Where(IsAttached)", "listed")),
        new("revoke-ignores-its-batch", "a revocation leaves a key that its own batch has detached",
            new PlantedEdit(
                Machine + "PlannedRecords.cs",
                "if (_written.TryGetValue(key, out var record)) return record?.Value?.Length > maxValueBytes ? record with { Value = null } : record;",
                "if (maxValueBytes > 0 && _written.TryGetValue(key, out var record)) return record;")),
    ];

    private static PlantedBug[] Locks =>
    [
        new("each-poll-queues-again", "a waiter keeps its place",
            new PlantedEdit(Queue, "poll.StartedNs = place.SinceNs;", ""))
        {
            Story = "Waiters_are_woken_in_order_of_arrival_although_their_polls_and_watches_end",
        },
        new("holder-keeps-its-place", "a holder goes to the back of the queue",
            new PlantedEdit(Queue, "place.WasWoken && poll.Request.Positions[0].Feed == 0", "false"))
        {
            Story = "A_holder_that_keeps_its_id_goes_to_the_back",
        },
        new("queue-awaits-absent-waiter", "a release wakes the earliest waiter whose poll is held",
            new PlantedEdit(Queue, "return first;",
                "return _places.Values.Any(one => !one.WasWoken && one.SinceNs < first?.StartedNs) ? null : first;"))
        {
            Story = "An_absent_waiter_delays_no_other_and_is_first_when_it_returns",
        },
        new("release-wakes-only-one", "a free lock is tried although the woken waiter has died",
            new PlantedEdit(
                "KvStore.Core/Node/Watches/Replicas/Feed.cs", "wakesQueue && poll.Request.IsQueued", "false"))
        {
            Story = "The_others_are_woken_if_the_first_does_not_take_the_lock",
        },
    ];

    private static PlantedBug[] Watches =>
    [
        new("position-of-another-feed", "an index means nothing in another history",
            new PlantedEdit(FeedLog, "IsIssued(position)", "position.Feed != 0"))
        {
            Story = "A_position_from_another_cluster_begins_a_listing",
        },
        new("listing-without-barrier", "a deposed primary begins no listing",
            new PlantedEdit(
                "KvStore.Core/Node/Watches/Requests/Poll.cs",
                "if (!_coordinator.ShardOf(partition).TryPostRead(barrier)) OnBarrier(partition, BarrierVerdict.Expired, default);",
                "OnBarrier(partition, BarrierVerdict.Ready, default);"))
        {
            Story = "A_deposed_primary_gives_no_first_update",
        },

        // The simulation cannot interrupt an entry, so this edit has the effect of a feed that was attached after an entry's first change.
        new("feed-begins-inside-entry", "a feed has all changes of its first entry",
            new PlantedEdit(FeedLog, "(_changes ??= []).Add(change);", "if (LastIndex != 0) (_changes ??= []).Add(change);")),
        new("trimming-unnoticed", "a watcher whose changes were trimmed lists again", new PlantedEdit(FeedLog, "_from = index;", "")),
        new("failed-write-shown", "a write whose condition fails is no event",
            new PlantedEdit(
                Machine + "WriteEntry.cs", "store.Skip(payload.Length);",
                "store.Skip(payload.Length); foreach (var put in EntryOperations.Of(payload)) if (put.Kind == WriteKind.Put && !isDecided) "
                + "entry.Changes?.OnChange(ChangeKind.Put, put.Key, put.Value, InfoOf(put, entry.Version, header.Timestamp, false));")),
        new("reply-splits-entry", "a reply has whole batches", new PlantedEdit(FeedLog, "EntryLength(changes)", "1")),
        new("pages-without-changes", "each page comes with the changes since the page before",
            new PlantedEdit(PollReader, "TimeMs(scan.LogTime)", "changes.RemoveAll(_ => true) >= 0 ? TimeMs(scan.LogTime) : 0"))
        {
            Story = "A_listing_in_pages_shows_one_state_while_writes_continue",
        },
        new("half-a-listing-shown", "a listing is shown when it is complete",
            new PlantedEdit(PartitionCopy, "_listing is not null && !Position.IsListing", "_listing is not null")),
        new("missing-keys-kept", "a listing deletes the keys that it lacks",
            new PlantedEdit(PartitionCopy, "listing.Keys.Union(_keys ?? [], KeyComparer.Instance)", "listing.Keys")),
        new("listing-shows-overlay", "a watch shows committed changes only",
            new PlantedEdit(
                PollReader,
                "coordinator.Reads.OpenScan(new PartitionId(asked.Partition), start, ScanRange.SuccessorOf(feed.Prefix.Span), showsOverlay: false)",
                "coordinator.Reads.OpenScan(new PartitionId(asked.Partition), start, ScanRange.SuccessorOf(feed.Prefix.Span), showsOverlay: true)"))
        {
            Story = "A_fast_write_appears_only_when_it_is_committed",
        },
    ];

    private static PlantedBug[] Batches =>
    [
        new("repeat-adds-again", "an add with an id takes effect once",
            new PlantedEdit(Machine + "WriteEntry.cs", "!outcome.Applied || isDecided", "!outcome.Applied || (isDecided && outcome.Results is null)")),
        new("repeat-loses-sum", "a repeat gets the first sum",
            new PlantedEdit(Machine + "IdempotencyTable.cs", "ReturnedValues.Decode(value[HeadBytes..])", "null")),
        new("results-only-if-awaited", "all replicas store the same results",
            new PlantedEdit(Machine + "WritePlan.cs", "_results.Count == 0", "_results.Count == 0 || !entry.IsAwaited")),
        new("flush-drops-lease", "a record keeps its lease in a table",
            new PlantedEdit(
                "KvStore.Core/Storage/Table/TableWriter.cs", "RecordHeader.Write(_scratch, index, info)",
                "RecordHeader.Write(_scratch, index, info with { Lease = 0 })"),
            new PlantedEdit(
                "KvStore.Core/Storage/Table/StoredRecord.cs", "RecordHeader.Write(destination, index, info)",
                "RecordHeader.Write(destination, index, info with { Lease = 0 })")),
    ];
}
