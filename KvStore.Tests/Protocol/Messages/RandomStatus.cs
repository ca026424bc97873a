using KvStore.Protocol.Messages;
using static KvStore.Tests.Protocol.Messages.RandomValues;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>Makes random status replies.</summary>
internal static class RandomStatus
{
    private static PeerView RandomPeer(Random r) => new()
    {
        Node = U16(r),
        IsHeard = r.Next(2) == 0,
        StoresNothing = r.Next(2) == 0,
        Condition = (NodeCondition)r.Next(),
        SkewMs = r.Next(int.MinValue, int.MaxValue),
        Damaged = (uint)r.Next(),
        Outdated = (uint)r.Next(),
        Behind = (uint)r.Next(),
        BehindEntries = U64(r),
        BehindBytes = U64(r),
        BehindMs = (uint)r.Next(),
        Forgetful = (uint)r.Next(),
        SlownessMs = (uint)r.Next(),
        DurableLsn = U64(r),
    };

    public static StatusReply Of(Random r) => new()
    {
        Node = U16(r),
        State = (NodeState)r.Next(1, 7),
        ClusterId = U128(r),
        TopologyVersion = U64(r),
        Incarnation = U64(r),
        BootId = U64(r),
        UptimeMs = U64(r),
        PartitionCount = (uint)r.Next(),
        Replicas = (uint)r.Next(),
        DataBytes = U64(r),
        WalBytes = U64(r),
        Condition = (NodeCondition)r.Next(),
        FsyncP95Us = (uint)r.Next(),
        SkewMs = r.Next(int.MinValue, int.MaxValue),
        AtRiskWrites = U64(r),
        DetachedWrites = U64(r),
        Name = Text(r),
        Address = Text(r),
        Zone = Text(r),
        BuildVersion = Text(r),
        Leaders = RandomList(r, 20, U16),
        Undecided = RandomList(r, 20, U16),
        Standstill = Text(r),
        Sizes = RandomList(r, 3, m => new PartitionSize(U16(m), U64(m))),
        RebuildNotes = RandomList(r, 3, m => new RebuildNote(U16(m), Text(m), U16(m) % 2 == 0)),
        ConfiguredZone = Text(r),
        StaleReplicas = U16(r),
        WriteRateLimit = U16(r),
        IsOverloaded = U16(r) % 2 == 0,
        Expiries = [new ExpiryWarning($"what {U16(r)}", $"advice {U16(r)}")],
        AuditDigest = U16(r),
        RefusedTokens = [$"token{U16(r)}"],
        FreeBytes = U64(r),
        ReserveBytes = U64(r),
        Differing = RandomList(r, 3, U16),
        DetachedOldestMs = U64(r),
        ExpiryDelayMs = U64(r),
        RolledBack = RandomList(r, 3, Text),
        AddressObstacle = Text(r),
        AwaitsRestart = r.Next(2) == 0,
        Traffic = new Traffic { Reads = (uint)r.Next(), Writes = (uint)r.Next(), Failures = (uint)r.Next(), MedianUs = (uint)r.Next(), P99Us = (uint)r.Next() },
        FeatureLevel = (byte)r.Next(256),
        Counts = new RequestCounts(U64(r), U64(r), U64(r)),
        NewestSnapshotMs = U64(r),
        Backup = new BackupReport(U64(r), U64(r), r.Next(2) == 0, r.Next(2) == 0)
        {
            IsExempt = r.Next(2) == 0,
            Rank = (SaverRank)r.Next(5),
            Problem = Text(r),
            Advice = Text(r),
            Copy = r.Next(2) == 0 ? null : new CopyReport(U64(r), U64(r), r.Next(2) == 0),
        },
        AwaitedMembers = RandomList(r, 3, Text),
        Watchers = (uint)r.Next(),
        Leases = (uint)r.Next(),
        Peers = RandomList(r, 5, RandomPeer),
        Moves = RandomList(r, 3, RandomMove),
        Usage = new UsageReport(U64(r), U64(r), U64(r), RandomList(r, 3, x => new UsageWarning(Text(x), Text(x)))),
        Foreign = RandomList(r, 3, U16),
    };

    private static PartitionMove RandomMove(Random r) => new()
    {
        Partition = U16(r),
        Voters = RandomList(r, 4, U16),
        CopiedBytes = U64(r),
        Bytes = U64(r),
        Obstacle = (MoveObstacle)r.Next(4),
        WaitsFor = U16(r),
    };
}
