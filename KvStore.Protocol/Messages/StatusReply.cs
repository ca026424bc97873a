using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>The state of a node, according to itself.</summary>
public enum NodeState : byte
{
    Up = 1,
    Joining = 2,

    /// <summary>It was removed from the cluster, and hands over the fast writes that only it may have.</summary>
    Leaving = 3,

    /// <summary>It belongs to no cluster yet.</summary>
    NotInitialized = 4,

    /// <summary>It may still lack data.</summary>
    Starting = 5,

    /// <summary>It transfers its leadership before it stops.</summary>
    Draining = 6,

    /// <summary>Quarantined: it has lost acknowledged state, so it takes no part in the cluster.</summary>
    StandingStill = 7,

    /// <summary>
    /// Quarantined after a forced recovery: the others continue without it, and may lack writes that it has. It was recovered alone although they were alive,
    /// or it was declared lost and came back. It keeps its data.
    /// </summary>
    Superseded = 8,

    /// <summary>Quarantined for diverged logs: it and another node have committed different writes. It keeps its data.</summary>
    Forked = 9,

    /// <summary>Its data directory is a clone, and may be old. It takes no part in the cluster until all other members or an operator admit it.</summary>
    Cloned = 10,
}

/// <summary>
/// One node's own status, and what it knows of its peers. A client asks every member to get the state of the cluster. The members exchange
/// it once a second. The request has an empty body.
/// <code>
/// u16 node, u8 state, u128 cluster id, u64 topology version, u64 incarnation, u64 boot id, u64 uptime ms, u32 P, u32 replicas,
/// u64 data bytes, u64 wal bytes, u32 condition, u32 fsync p95 us, i32 skew ms, u64 at-risk writes, u64 detached writes,
/// string name, string address, string zone, string build version, u16 count, each partition: u16 node that leads it (0 unknown),
/// u16 count, each: u16 partition that it leads and where writes wait for a majority in vain, list of the other members, each: <see cref="PeerView"/>,
/// list of partitions that it leads, or that have no leader, and that are not where they are wanted, each: <see cref="PartitionMove"/>,
/// string why it is quarantined, u64 free bytes of its disk,
/// u16 count, each: u16 partition that it leads and whose replicas differ while no majority of them agrees,
/// u64 ms since it acknowledged the oldest of its detached writes, u64 free bytes that its disk needs so that it takes writes,
/// u64 ms by which records may expire too late, string why the others do not take its new address, <see cref="Messages.Traffic"/>,
/// u8 feature level of its program,
/// <see cref="RequestCounts"/>, u64 begin of the newest nightly snapshot on its host,
/// u8 1 = it waits for its turn to restart,
/// list of strings: the members that ran on an old copy of their data, u32 largest staleness bound in ms, u32 watchers, u32 leases,
/// string address of its etcd listener, <see cref="UsageReport"/>,
/// u16 count, each: u16 member at whose address a node of another cluster answers, <see cref="BackupReport"/>,
/// list of strings: the members for which an upgrade waits, list of <see cref="PartitionSize"/>,
/// list of <see cref="RebuildNote"/>, <see cref="CopyReport"/>, string its setting node.zone, u32 stale replicas,
/// u8 1 = it is overloaded, list of <see cref="ExpiryWarning"/>, u32 limit of its write rate,
/// list of strings: the tokens that it has refused, u16 ms of its promises, u32 digest of its audit prefixes
/// </code>
/// </summary>
public sealed partial record StatusReply
{
    public ushort Node { get; init; }

    public required NodeState State { get; init; }

    public UInt128 ClusterId { get; init; }

    public ulong TopologyVersion { get; init; }

    public ulong Incarnation { get; init; }

    public ulong BootId { get; init; }

    /// <summary>For how long it has been exchanging heartbeats with its peers. Without a cluster, this is the age of the process.</summary>
    public ulong UptimeMs { get; init; }

    /// <summary>The number of partitions, or 0 before there is a cluster.</summary>
    public uint PartitionCount { get; init; }

    /// <summary>How many replicas it holds.</summary>
    public uint Replicas { get; init; }

    public ulong DataBytes { get; init; }

    public ulong WalBytes { get; init; }

    /// <summary>What is wrong with it, according to itself.</summary>
    public NodeCondition Condition { get; init; }

    public uint FsyncP95Us { get; init; }

    /// <summary>How far its wall clock is ahead of the cluster's time, which is what most clocks say. Negative = behind.</summary>
    public int SkewMs { get; init; }

    /// <summary>Acknowledged fast writes that no majority holds yet.</summary>
    public ulong AtRiskWrites { get; init; }

    /// <summary>Acknowledged fast writes that only it has, and that wait to be merged.</summary>
    public ulong DetachedWrites { get; init; }

    /// <summary>How long ago it acknowledged the oldest of them. 0 if there are none.</summary>
    public ulong DetachedOldestMs { get; init; }

    public string Name { get; init; } = "";

    public string Address { get; init; } = "";

    public string Zone { get; init; } = "";

    public string BuildVersion { get; init; } = "";

    /// <summary>The primary of each partition, as far as the node knows. 0 = unknown.</summary>
    public IReadOnlyList<ushort> Leaders { get; init; } = [];

    /// <summary>The partitions that it leads, but where entries wait for a majority, and none has been committed for five seconds.</summary>
    public IReadOnlyList<ushort> Undecided { get; init; } = [];

    /// <summary>The other members, as it sees them.</summary>
    public IReadOnlyList<PeerView> Peers { get; init; } = [];

    /// <summary>The partitions that it leads and whose replicas do not match the topology of <see cref="TopologyVersion"/>.</summary>
    public IReadOnlyList<PartitionMove> Moves { get; init; } = [];

    /// <summary>Why it is quarantined: a sentence without the full stop. Empty in every other state.</summary>
    public string Standstill { get; init; } = "";

    /// <summary>Free space on its disk. 0 = unknown, or nothing.</summary>
    public ulong FreeBytes { get; init; }

    /// <summary>With less free space than this on its disk, it refuses writes. 0 = unknown.</summary>
    public ulong ReserveBytes { get; init; }

    /// <summary>The partitions that it leads and whose replicas differ, with no majority to say which is right.</summary>
    public IReadOnlyList<ushort> Differing { get; init; } = [];

    /// <summary>How late new records may expire, because log timestamps are ahead of most clocks. 0 if that is no more than max_clock_skew.</summary>
    public ulong ExpiryDelayMs { get; init; }

    /// <summary>Why its peers have not accepted its new address: a sentence without the full stop. Empty if it has none.</summary>
    public string AddressObstacle { get; init; } = "";

    /// <summary>The client requests of the last seconds.</summary>
    public Traffic Traffic { get; init; } = Traffic.None;

    /// <summary>The highest <see cref="Messages.FeatureLevel"/> that its program has.</summary>
    public byte FeatureLevel { get; init; }

    public RequestCounts Counts { get; init; }

    /// <summary>
    /// When the newest nightly snapshot on its host was begun, in milliseconds since the Unix epoch. 0 = there is none, or the caller is on another host.
    /// </summary>
    public ulong NewestSnapshotMs { get; init; }

    /// <summary>Whether its binary was replaced, and it waits for its rolling restart.</summary>
    public bool AwaitsRestart { get; init; }

    /// <summary>The names of the members that took part in the cluster on an old copy of their data, until an operator acknowledges that.</summary>
    public IReadOnlyList<string> RolledBack { get; init; } = [];

    /// <summary>The watchers that it serves. A watch counts at each node that leads one of its partitions. A lock waiter is one, too.</summary>
    public uint Watchers { get; init; }

    /// <summary>The leases of the partitions that it leads, including those of locks.</summary>
    public uint Leases { get; init; }

    /// <summary>"host:port" on which its etcd listener listens, as it was configured. Empty if that is off.</summary>
    public string EtcdListen { get; init; } = "";

    internal UsageReport Usage { get; init; } = UsageReport.None;

    internal BackupReport Backup { get; init; } = BackupReport.None;

    /// <summary>The members at whose addresses a node of another cluster answers, which clients would accept.</summary>
    internal IReadOnlyList<ushort> Foreign { get; init; } = [];

    /// <summary>
    /// The names of the members that went down during an upgrade, and have not run for a minute since.
    /// </summary>
    internal IReadOnlyList<string> AwaitedMembers { get; init; } = [];

    /// <summary>The sizes of the partitions that it leads.</summary>
    internal IReadOnlyList<PartitionSize> Sizes { get; init; } = [];

    /// <summary>What happens next to members that are down or absent. Only the primary of partition 0 decides that.</summary>
    internal IReadOnlyList<RebuildNote> RebuildNotes { get; init; } = [];

    /// <summary>Its setting node.zone, which may differ from <see cref="Zone"/>.</summary>
    internal string ConfiguredZone { get; init; } = "";

    /// <summary>How many removed replicas it keeps until current ones replace them.</summary>
    internal uint StaleReplicas { get; init; }

    /// <summary>Whether it keeps refusing writes, because they would wait too long.</summary>
    internal bool IsOverloaded { get; init; }

    /// <summary>The tokens in use and the certificates that expire soon, or have expired.</summary>
    internal IReadOnlyList<ExpiryWarning> Expiries { get; init; } = [];

    internal const int MaxRefusedTokens = 16;

    /// <summary>The tokens whose revoked or replaced secrets it has refused in the last minute.</summary>
    internal IReadOnlyList<string> RefusedTokens { get; init; } = [];

    /// <summary>The bytes a second that it can take without a write stall. 0 means no limit.</summary>
    internal uint WriteRateLimit { get; init; }

    /// <summary>For how long it gives no vote after it has echoed a claim. It is fixed for a <see cref="BootId"/>.</summary>
    internal ushort PromiseMs { get; init; }

    /// <summary>A checksum of its setting audit.prefixes. 0 if it keeps no audit log.</summary>
    internal uint AuditDigest { get; init; }

    /// <summary>How many partitions it is the primary of.</summary>
    public int PrimaryCount => Leaders.Count(leader => leader == Node && leader != 0);

    /// <summary>The primary of a partition, as far as the node knows. 0 = unknown.</summary>
    public ushort LeaderOf(int partition) => partition < Leaders.Count ? Leaders[partition] : (ushort)0;

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Node);
        writer.UInt8((byte)State);
        writer.UInt128(ClusterId);
        writer.UInt64(TopologyVersion);
        writer.UInt64(Incarnation);
        writer.UInt64(BootId);
        writer.UInt64(UptimeMs);
        writer.UInt32(PartitionCount);
        writer.UInt32(Replicas);
        writer.UInt64(DataBytes);
        writer.UInt64(WalBytes);
        writer.UInt32((uint)Condition);
        writer.UInt32(FsyncP95Us);
        writer.Int32(SkewMs);
        writer.UInt64(AtRiskWrites);
        writer.UInt64(DetachedWrites);
        writer.String(Name);
        writer.String(Address);
        writer.String(Zone);
        writer.String(BuildVersion);
        writer.Numbers(Leaders);
        writer.Numbers(Undecided);
        writer.List(Peers, static (ref WireWriter element, PeerView peer) => peer.Encode(ref element));
        writer.List(Moves, static (ref WireWriter element, PartitionMove move) => move.Encode(ref element));
        writer.String(Standstill);
        writer.UInt64(FreeBytes);
        writer.Numbers(Differing);
        writer.UInt64(DetachedOldestMs);
        writer.UInt64(ReserveBytes);
        writer.UInt64(ExpiryDelayMs);
        writer.String(AddressObstacle);
        Traffic.Encode(ref writer);
        writer.UInt8(FeatureLevel);
        Counts.Encode(ref writer);
        writer.UInt64(NewestSnapshotMs);
        writer.Bool(AwaitsRestart);
        writer.List(RolledBack, static (ref WireWriter element, string name) => element.String(name));
        writer.UInt32(0); // Reserved.
        writer.UInt32(Watchers);
        writer.UInt32(Leases);
        writer.String(EtcdListen);
        Usage.Encode(ref writer);
        writer.Numbers(Foreign);
        Backup.Encode(ref writer);
        writer.List(AwaitedMembers, static (ref element, name) => element.String(name));
        writer.List(Sizes, PartitionSize.Encode);
        writer.List(RebuildNotes, RebuildNote.Encode);
        CopyReport.Encode(ref writer, Backup.Copy);
        writer.String(ConfiguredZone);
        writer.UInt32(StaleReplicas);
        writer.Bool(IsOverloaded);
        writer.List(Expiries, ExpiryWarning.Encode);
        writer.UInt32(WriteRateLimit);
        writer.List(RefusedTokens, static (ref element, name) => element.String(name));
        writer.UInt16(PromiseMs);
        writer.UInt32(AuditDigest);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static StatusReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var status = new StatusReply
        {
            Node = reader.ReadUInt16(),
            State = (NodeState)reader.ReadUInt8(),
            ClusterId = reader.ReadUInt128(),
            TopologyVersion = reader.ReadUInt64(),
            Incarnation = reader.ReadUInt64(),
            BootId = reader.ReadUInt64(),
            UptimeMs = reader.ReadUInt64(),
            PartitionCount = reader.ReadUInt32(),
            Replicas = reader.ReadUInt32(),
            DataBytes = reader.ReadUInt64(),
            WalBytes = reader.ReadUInt64(),
            Condition = (NodeCondition)reader.ReadUInt32(),
            FsyncP95Us = reader.ReadUInt32(),
            SkewMs = reader.ReadInt32(),
            AtRiskWrites = reader.ReadUInt64(),
            DetachedWrites = reader.ReadUInt64(),
            Name = reader.ReadString(),
            Address = reader.ReadString(),
            Zone = reader.ReadString(),
            BuildVersion = reader.ReadString(),
            Leaders = reader.ReadNumbers(Limits.MaxPartitions),
            Undecided = reader.ReadNumbers(Limits.MaxPartitions),
            Peers = reader.ReadList(PeerView.Decode, 1000),
            Moves = reader.ReadList(PartitionMove.Decode, Limits.MaxPartitions),
            Standstill = reader.ReadString(),
            FreeBytes = reader.ReadUInt64(),
            Differing = reader.ReadNumbers(Limits.MaxPartitions),
            DetachedOldestMs = reader.ReadUInt64(),
            ReserveBytes = reader.ReadUInt64(),
            ExpiryDelayMs = reader.ReadUInt64(),
            AddressObstacle = reader.ReadString(),
            Traffic = Traffic.Decode(ref reader),
            FeatureLevel = reader.ReadUInt8(),
            Counts = RequestCounts.Decode(ref reader),
            NewestSnapshotMs = reader.ReadUInt64(),
            AwaitsRestart = reader.ReadBool(),
            RolledBack = reader.ReadList(static (ref WireReader element) => element.ReadString(), ushort.MaxValue),
            Watchers = AfterReserved(ref reader),
            Leases = reader.ReadUInt32(),
            EtcdListen = reader.ReadString(),
            Usage = UsageReport.Decode(ref reader),
            Foreign = reader.ReadNumbers(Limits.MaxNodes),
            Backup = BackupReport.Decode(ref reader),
            AwaitedMembers = reader.ReadList(static (ref element) => element.ReadString(), Limits.MaxNodes),
            Sizes = reader.ReadList(PartitionSize.Decode, Limits.MaxPartitions),
            RebuildNotes = reader.ReadList(RebuildNote.Decode, Limits.MaxNodes),
        };
        return status with
        {
            Backup = status.Backup with { Copy = CopyReport.Decode(ref reader) },
            ConfiguredZone = reader.ReadString(),
            StaleReplicas = reader.ReadUInt32(),
            IsOverloaded = reader.ReadBool(),
            Expiries = reader.ReadList(ExpiryWarning.Decode, ExpiryWarning.MaxCount),
            WriteRateLimit = reader.ReadUInt32(),
            RefusedTokens = reader.ReadList(static (ref element) => element.ReadString(), MaxRefusedTokens),
            PromiseMs = reader.ReadUInt16(),
            AuditDigest = reader.ReadUInt32(),
        };
    }

    private static uint AfterReserved(ref WireReader reader)
    {
        reader.ReadUInt32();
        return reader.ReadUInt32();
    }
}
