using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using static KvStore.Tests.Protocol.Messages.RandomValues;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>A message type under test: how to make a random body of it, and how to decode a body and encode it again.</summary>
internal sealed record MessageCase(string Name, Func<Random, byte[]> Make, Func<ReadOnlyMemory<byte>, byte[]> Again)
{
    public override string ToString() => Name;
}

/// <summary>Every message of the protocol with random content, from a seeded generator.</summary>
internal static class RandomMessages
{
    public static readonly MessageCase[] All =
    [
        new("Hello", r => Bytes(RandomHello(r).Encode), b => Bytes(Hello.Decode(b.Span).Encode)),
        new("HelloAck", r => Bytes(RandomHelloAck(r).Encode), b => Bytes(HelloAck.Decode(b.Span).Encode)),
        new("Error", r => Bytes(RandomError(r).Encode), b => Bytes(ErrorReply.Decode(b.Span).Encode)),
        new("Write", r => Bytes(o => EncodeWrite(o, r)), b => Bytes(o => Reencode(o, WriteRequestView.Decode(b.Span)))),
        new("WriteReply", r => Bytes(o => WriteReply.Encode(o, Mode(r), RandomList(r, 4, RandomWriteResult))),
            b => Bytes(o => Reencode(o, WriteReply.Decode(b.Span), b.Span[0]))),
        new("Get", r => Bytes(o => GetRequest.Encode(o, Reads(r), RandomList(r, 5, RandomGetKey, 1), sizesOnly: r.Next(2) == 0)),
            b => Bytes(o => Reencode(o, GetRequestView.Decode(b.Span)))),
        new("GetReply", r => Bytes(o => GetReply.Encode(o, RandomList(r, 4, RandomReadResult))), b => Bytes(o => GetReply.Encode(o, GetReply.Decode(b.Span)))),
        new("Changes", r => Bytes(RandomPoll(r).Encode), b => Bytes(ChangesRequest.Decode(b.Span).Encode)),
        new("ChangesReply", r => Bytes(RandomChanges(r).Encode), b => Bytes(ChangesReply.Decode(b.Span).Encode)),
        new("Scan", r => Bytes(RandomScan(r).Encode), b => Bytes(ScanRequest.Decode(b.Span).Encode)),
        new("ScanReply", r => Bytes(o => ScanReply.Encode(o, RandomPage(r))), b => Bytes(o => ScanReply.Encode(o, ScanReply.Decode(b.Span)))),
        new("Cut", r => Bytes(new CutRequest(CutAction.Release, U16(r), 1, U64(r), U16(r), U64(r)).Encode), b => Bytes(CutRequest.Decode(b.Span).Encode)),
        new("KeyHistory", r => Bytes(RandomHistories.Request(r).Encode), b => Bytes(KeyHistoryRequest.Decode(b.Span).Encode)),
        new("KeyHistoryReply", r => Bytes(RandomHistories.Reply(r).Encode), b => Bytes(KeyHistoryReply.Decode(b.Span).Encode)),
        new(
            "Sizes",
            r => Bytes(new SizesRequest((ushort)r.Next(4096), Blob(r, 9), Blob(r, 9))
            {
                Separator = r.Next(2) == 0 ? [(byte)'/'] : Blob(r, 3, 1),
            }.Encode),
            b => Bytes(SizesRequest.Decode(b.Span).Encode)),
        new("SizesReply", r => Bytes(RandomUsage.Sizes(r).Encode), b => Bytes(SizesReply.Decode(b.Span).Encode)),
        new("Activity", r => Bytes(new ActivityFilter(true, "shop", [Blob(r, 9)]).Encode), b => Bytes(ActivityFilter.Decode(b.Span).Encode)),
        new("ActivityReply", r => Bytes(RandomUsage.Activity(r).Encode), b => Bytes(ActivityReply.Decode(b.Span).Encode)),
        new("ServiceReport", r => Bytes(RandomUsage.Report(r).Encode), b => Bytes(ServiceReport.Decode(b.Span).Encode)),
        new("ServicesReply", r => Bytes(RandomUsage.Services(r).Encode), b => Bytes(ServicesReply.Decode(b.Span).Encode)),
        new("CutReply", r => Bytes(new CutReply(U16(r), U64(r), r.Next(2) == 0, U64(r), U16(r)).Encode), b => Bytes(CutReply.Decode(b.Span).Encode)),
        new("Export", r => Bytes(new ExportRequest(U16(r), U16(r), U64(r), (uint)r.Next()).Encode), b => Bytes(ExportRequest.Decode(b.Span).Encode)),
        new("ExportReply", r => Bytes(new ExportReply(U16(r), U64(r), r.Next(2) == 0, U64(r), U64(r), Blob(r, 300)).Encode),
            b => Bytes(ExportReply.Decode(b.Span).Encode)),
        new("Conflicts", r => Bytes(new ConflictId(U16(r), U64(r), U16(r)).Encode), b => Bytes(ConflictId.Decode(b.Span).Encode)),
        new("ConflictsReply", r => Bytes(new ConflictsReply(r.Next(2) == 0, RandomList(r, 3, RandomConflict)).Encode),
            b => Bytes(ConflictsReply.Decode(b.Span).Encode)),
        new("Leases", r => Bytes(new LeasesRequest(U16(r), Blob(r, 40), U64(r)).Encode), b => Bytes(LeasesRequest.Decode(b.Span).Encode)),
        new("LeasesReply", r => Bytes(new LeasesReply(U64(r), RandomList(r, 3, RandomLease)).Encode), b => Bytes(LeasesReply.Decode(b.Span).Encode)),
        new("Init", r => Bytes(RandomInit(r).Encode), b => Bytes(InitRequest.Decode(b.Span).Encode)),
        new("Join", r => Bytes(RandomJoin(r).Encode), b => Bytes(JoinRequest.Decode(b.Span).Encode)),
        new("Invite", r => Bytes(new InviteRequest { Replaced = Text(r) }.Encode), b => Bytes(InviteRequest.Decode(b.Span).Encode)),
        new("InitReply", r => Bytes(RandomInitReply(r).Encode), b => Bytes(InitReply.Decode(b.Span).Encode)),
        new("TopologyReply", r => Bytes(RandomTopology(r).Encode), b => Bytes(TopologyReply.Decode(b.Span).Encode)),
        new("TopologyChanged", r => Bytes(new TopologyChanged(U64(r)).Encode), b => Bytes(TopologyChanged.Decode(b.Span).Encode)),
        new("StatusReply", r => Bytes(RandomStatus.Of(r).Encode), b => Bytes(StatusReply.Decode(b.Span).Encode)),
        new("Explain", r => Bytes(new ExplainRequest(Blob(r, 100)).Encode), b => Bytes(ExplainRequest.Decode(b.Span).Encode)),
        new("Drain", r => Bytes(new DrainRequest(r.Next(2) == 0).Encode), b => Bytes(DrainRequest.Decode(b.Span).Encode)),
        new("DrainReply", r => Bytes(new DrainReply((uint)r.Next(), U64(r)).Encode), b => Bytes(DrainReply.Decode(b.Span).Encode)),
        new("Repair", r => Bytes(new RepairRequest(U64(r), (ushort)r.Next(65536)).Encode), b => Bytes(RepairRequest.Decode(b.Span).Encode)),
        new("FloorsReply",
            r => Bytes(new FloorsReply(
            RandomList(r, 5, x => new HeldFloor((ushort)x.Next(4096), (FloorObstacle)x.Next(4), (ushort)x.Next(9), U64(x), U64(x)))).Encode),
            b => Bytes(FloorsReply.Decode(b.Span).Encode)),
        new("RepairReply", r => Bytes(new RepairReply(RandomList(r, 5, x => new PartitionRepair((ushort)x.Next(4096), (RepairState)x.Next(1, 7))))
        {
            Events = RandomList(r, 3, x => new RepairEvent((RepairEventKind)x.Next(1, 4), (ushort)x.Next(4096), $"/{x.Next()}.sst", U64(x))),
        }.Encode), b => Bytes(RepairReply.Decode(b.Span).Encode)),
        new("TokensReply", r => Bytes(RandomTokens(r).Encode), b => Bytes(TokensReply.Decode(b.Span).Encode)),
        new("ChangeKey", r => Bytes(new ChangeKeyRequest(r.Next(2) == 0).Encode), b => Bytes(ChangeKeyRequest.Decode(b.Span).Encode)),
        new("Accept", r => Bytes(new AcceptRequest((AcceptedRisk)r.Next(1, 3)).Encode), b => Bytes(AcceptRequest.Decode(b.Span).Encode)),
        new("AcceptReply", r => Bytes(new AcceptReply(RandomList(r, 3, Text)).Encode), b => Bytes(AcceptReply.Decode(b.Span).Encode)),
        new("Times", r => Bytes(new TimesRequest(r.Next(2) == 0, U16(r), U64(r)).Encode), b => Bytes(TimesRequest.Decode(b.Span).Encode)),
        new("TimesReply", r => Bytes(new TimesReply((uint)r.Next(), RandomList(r, 4, RandomTimes)).Encode), b => Bytes(TimesReply.Decode(b.Span).Encode)),
        new("Recover", r => Bytes(new RecoverRequest { IsPlan = r.Next(2) == 0, Lost = RandomList(r, 3, Text) }.Encode),
            b => Bytes(RecoverRequest.Decode(b.Span).Encode)),
        new("RecoverReply", r => Bytes(RandomRecovery(r).Encode), b => Bytes(RecoverReply.Decode(b.Span).Encode)),
        new("ChangeTopology", r => Bytes(RandomChange(r).Encode), b => Bytes(ChangeRequest.Decode(b.Span).Encode)),
        new("ChangeTopologyReply", r => Bytes(RandomChangeReply(r).Encode), b => Bytes(ChangeReply.Decode(b.Span).Encode)),
        new("ExplainReply", r => Bytes(RandomExplain(r).Encode), b => Bytes(ExplainReply.Decode(b.Span).Encode)),
    ];

    /// <summary>The requests, which must have exactly their fields.</summary>
    public static IEnumerable<MessageCase> Requests => All.Where(message => message.Name is
        "Write" or "Get" or "Scan" or "Changes" or "Export" or "Cut" or "Conflicts" or "Init" or "Join" or "Invite" or "Recover"
        or "Explain" or "ChangeTopology" or "Drain" or "Repair" or "ChangeKey" or "Accept" or "Times"
        or "Leases" or "KeyHistory" or "Sizes" or "Activity" or "ServiceReport");

    /// <summary>The replies and the handshake, which may be shorter or longer than expected.</summary>
    public static IEnumerable<MessageCase> Replies => All.Except(Requests);

    public static byte[] Bytes(Action<IBufferWriter<byte>> encode)
    {
        var output = new ArrayBufferWriter<byte>();
        encode(output);
        return output.WrittenSpan.ToArray();
    }

    private static NodeTimes RandomTimes(Random r) => new()
    {
        Node = U16(r),
        PassedTo = U16(r),
        Arrived = (uint)r.Next(),
        Routed = (uint)r.Next(),
        Begun = (uint)r.Next(),
        Confirmed = (uint)r.Next(),
        Answered = (uint)r.Next(),
        Gathered = (uint)r.Next(),
        Synced = (uint)r.Next(),
        Records = (uint)r.Next(),
    };

    private static KeptConflict RandomConflict(Random r) => new(new ConflictId(U16(r), U64(r), U16(r)), new Conflict
    {
        Reason = (ConflictReason)r.Next(1, 5),
        IsDeletion = r.Next(2) == 0,
        Ticks = U64(r),
        Node = U16(r),
        ExpiresAtMs = U64(r),
        Winner = Revision(r),
        Key = Blob(r, 20),
        Value = Blob(r, 100),
    });

    public static WireRevision Revision(Random r) => new(U64(r), U64(r), U64(r), U16(r));

    public static WriteOperation Operation(Random r) => new(
        (WriteKind)r.Next(1, 4), Blob(r, 40), Blob(r, 300), U64(r), r.Next(4) switch
        {
            0 => WriteCondition.None,
            1 => WriteCondition.IfAbsent,
            2 => WriteCondition.IfVersion(U64(r), U64(r)),
            _ => WriteCondition.IfRevision(Revision(r)),
        });

    public static WriteResult RandomWriteResult(Random r) => new()
    {
        Outcome = (Outcome)r.Next(4),
        Error = (KvError)r.Next(20),
        Retryable = r.Next(2) == 0,
        Message = Text(r),
        FailedHere = r.Next(2) == 0,
        Achieved = Mode(r),
        Revision = Revision(r),
        Partition = U16(r),
        Primary = U16(r),
        AckedBy = RandomNodes(r),
        Detached = r.Next(2) == 0,
        Existed = r.Next(2) == 0,
        Missing = RandomList(r, 3, m => new MissingNode(U16(m), Text(m))),
    };

    public static ReadResult RandomReadResult(Random r) => new()
    {
        Found = r.Next(2) == 0,
        Error = (KvError)r.Next(20),
        Retryable = r.Next(2) == 0,
        Value = Blob(r, 300),
        Revision = Revision(r),
        ExpiresAtMs = Maybe(r, U64),
        StalenessMs = Maybe(r, U64),
        Achieved = Reads(r),
        ServedBy = U16(r),
        Partition = U16(r),
        FromPrimary = r.Next(2) == 0,
        Detached = r.Next(2) == 0,
        OmittedBytes = r.Next(2) == 0 ? 0 : (uint)r.Next(),
    };

    public static TopologyReply RandomTopology(Random r)
    {
        var partitions = 1 << r.Next(1, 7);
        return new TopologyReply
        {
            ClusterId = U128(r),
            Version = U64(r),
            PartitionCount = partitions,
            Members = RandomList(
                r, 5, m => new TopologyMember(U16(m), Text(m), Text(m), Text(m), (uint)m.Next(), (MemberState)m.Next(1, 4), (Liveness)m.Next(3))
                {
                    Team = (byte)m.Next(),
                    IsAbsent = m.Next(2) == 0,
                }),
            Replicas = [.. Enumerable.Range(0, partitions * 3).Select(_ => U16(r))],
            Leaders = [.. Enumerable.Range(0, partitions).Select(_ => U16(r))],
            IsPaused = r.Next(2) == 0,
            Operations = RandomList(r, 3, RandomOperation),
            Former = RandomList(r, 3, m => new FormerMember(U16(m), Text(m), U64(m))),
            Restore = new RestoreState(U64(r), r.Next(2) == 0),
            PreferredZones = RandomList(r, 3, Text),
        };
    }

    private static void EncodeWrite(IBufferWriter<byte> output, Random r) =>
        WriteRequest.Encode(output, Mode(r), RandomList(r, 5, Operation, 1), r.Next(2) == 0, Blob(r, 64));

    private static void Reencode(IBufferWriter<byte> output, WriteRequestView view)
    {
        var operations = new List<WriteOperation>();
        foreach (var operation in view)
            operations.Add(new WriteOperation(operation.Kind, operation.Key.ToArray(), operation.Value.ToArray(), operation.ExpiryMs, operation.Condition));
        WriteRequest.Encode(output, view.Mode, operations.ToArray(), view.PerPartition, view.RequestId);
    }

    private static void Reencode(IBufferWriter<byte> output, GetRequestView view)
    {
        var keys = new List<GetKey>();
        foreach (var key in view) keys.Add(new GetKey(key.Key.ToArray(), key.AtLeast));
        GetRequest.Encode(output, view.Consistency, keys.ToArray(), view.SizesOnly);
    }

    private static void Reencode(IBufferWriter<byte> output, WriteResult[] results, byte mode) => WriteReply.Encode(output, (WriteMode)mode, results);

    private static Hello RandomHello(Random r) => new()
    {
        WriteOrigin = WriteOrigin.Manual("note"),
        SocketNode = 3,
        MinVersion = (byte)r.Next(ProtocolVersion.Max + 1),
        MaxVersion = (byte)r.Next(ProtocolVersion.Min, 256),
        Role = (ConnectionRole)r.Next(1, 3),
        Lane = (byte)r.Next(4),
        Node = U16(r),
        ClusterId = U128(r),
        Incarnation = U64(r),
        BootId = U64(r),
        Features = (Features)U64(r),
        Name = Text(r),
        AuthNonce = Blob(r, 40),
        AuthProof = Blob(r, 40),
        FeatureLevel = (byte)r.Next(256),
    };

    private static HelloAck RandomHelloAck(Random r) => new()
    {
        Version = (byte)r.Next(256),
        Node = U16(r),
        ClusterId = U128(r),
        Incarnation = U64(r),
        BootId = U64(r),
        TopologyVersion = U64(r),
        Features = (Features)U64(r),
        KeyBytes = (uint)r.Next(),
        ValueBytes = (uint)r.Next(),
        FrameBytes = (uint)r.Next(),
        PendingRequests = (ushort)r.Next(1, 65536),
        BuildVersion = Text(r),
        AuthNonce = Blob(r, 40),
        AuthProof = Blob(r, 40),
        FeatureLevel = (byte)r.Next(256),
    };

    private static ErrorReply RandomError(Random r) => new()
    {
        Code = (KvError)r.Next(30),
        Outcome = (Outcome)r.Next(4),
        Message = Text(r),
        Advice = Text(r),
        Retryable = r.Next(2) == 0,
        Partition = Maybe(r, U16),
        Leader = U16(r),
        Operation = Maybe(r, U16),
        CurrentRevision = Maybe(r, Revision),
        Missing = RandomList(r, 3, m => new MissingNode(U16(m), Text(m))),
    };

    private static GetKey RandomGetKey(Random r) => new(Blob(r, 60), r.Next(2) == 0 ? WireRevision.None : Revision(r));

    private static ScanRequest RandomScan(Random r) => new()
    {
        Consistency = Reads(r),
        KeysOnly = r.Next(2) == 0,
        LimitRecords = (uint)r.Next(),
        LimitBytes = (uint)r.Next(),
        Prefix = Blob(r, 30),
        Start = Blob(r, 30),
        End = Blob(r, 30),
        Cursor = Blob(r, 60),
        Listing = r.Next(2) == 0 ? null : new(Blob(r, 3), Blob(r, 3)),
    };

    private static ScanRecord RandomRecord(Random r) =>
        new(Blob(r, 30, 1), Blob(r, 200), Revision(r), Maybe(r, x => (U64(x) >> 1) + 1)) { Lease = Maybe(r, U64) ?? 0 };

    private static FeedPosition RandomPosition(Random r) => new(U16(r), U64(r), U64(r), Blob(r, 20).ToArray());

    private static ChangesRequest RandomPoll(Random r) => new()
    {
        Node = U16(r),
        Prefix = Blob(r, 30),
        IsKey = r.Next(2) == 0,
        KeysOnly = r.Next(2) == 0,
        IsQueued = r.Next(2) == 0,
        PartitionCount = U16(r),
        Watcher = U64(r),
        WaitMs = U16(r),
        Positions = [.. RandomList(r, 4, RandomPosition)],
    };

    private static ChangesReply RandomChanges(Random r) => new()
    {
        Node = U16(r),
        IsIncomplete = r.Next(2) == 0,
        TimeMs = U64(r),
        Partitions = RandomList(r, 3, m => new PartitionChanges
        {
            Position = RandomPosition(m),
            BeginsListing = m.Next(2) == 0,
            IsElsewhere = m.Next(2) == 0,
            Primary = U16(m),
            TimeMs = U64(m),
            Changes = RandomList(m, 3, c => new KeyChange((ChangeKind)c.Next(1, 4), RandomRecord(c))),
        }),
    };

    private static ScanPage RandomPage(Random r) => new()
    {
        Records = RandomList(r, 6, RandomRecord),
        More = r.Next(2) == 0,
        Cursor = Blob(r, 60),
        IsTooLarge = r.Next(2) == 0,
        Achieved = Reads(r),
        Detached = r.Next(2) == 0,
        StalenessMs = Maybe(r, U64),
        Served = RandomList(r, 4, m => new ScanServer(U16(m), U16(m))),
    };

    private static InitRequest RandomInit(Random r) =>
        new() { Size = U16(r), Partitions = (uint)r.Next(), Address = Text(r) };

    private static JoinRequest RandomJoin(Random r) => new() { Invitation = Text(r), Address = Text(r) };

    private static InitReply RandomInitReply(Random r) => new()
    {
        IsMember = r.Next(2) == 0,
        Size = U16(r),
        Nodes = RandomList(r, 4, m => new InitMember(U16(m), Text(m), Text(m))),
        Invitation = Text(r),
        Obstacle = Text(r),
        Operation = r.Next(2) == 0 ? null : RandomOperation(r),
    };

    private static ClusterOperation RandomOperation(Random r) => new()
    {
        Id = U64(r),
        Kind = (OperationKind)r.Next(1, 5),
        Result = (OperationResult)r.Next(3),
        StartedMs = U64(r),
        EndedMs = U64(r),
        Node = U16(r),
        Name = Text(r),
        Successor = U16(r),
        SuccessorName = Text(r),
        Replicas = (uint)r.Next(),
        Bytes = U64(r),
        WeightsBefore = RandomList(r, 3, m => new NodeWeight(U16(m), (uint)m.Next())),
        Before = r.Next(2) == 0 ? null : new Arrangement(RandomList(r, 3, m => (U16(m), (byte)m.Next(), Text(m))), RandomList(r, 3, Text), Blob(r, 16)),
    };

    private static NewMember RandomNewMember(Random r) => new(Text(r), Text(r), U64(r)) { Zone = Text(r), Weight = (uint)r.Next() };

    private static ChangeRequest RandomChange(Random r)
    {
        ChangeRequest change = r.Next(21) switch
        {
            0 => new ChangeRequest.Join(RandomNewMember(r)),
            1 => new ChangeRequest.Leave(Text(r)),
            2 => new ChangeRequest.Replace(Text(r), RandomNewMember(r)),
            3 => new ChangeRequest.Rebalance(RandomList(r, 3, m => (Text(m), (uint)m.Next()))),
            4 => new ChangeRequest.Cancel(U64(r)),
            5 => new ChangeRequest.Pause(),
            6 => new ChangeRequest.Resume(),
            7 => new ChangeRequest.Retire(Text(r)),
            8 => new ChangeRequest.Relocate(Text(r), Text(r)),
            9 => new ChangeRequest.Forget(U16(r)),
            10 => new ChangeRequest.Admit(RandomToken(r), RandomToken(r).Secrets),
            11 => new ChangeRequest.Revoke(Text(r)),
            12 => new ChangeRequest.ChangeSecrets(RandomList(r, 2, x => (ReadOnlyMemory<byte>)Blob(x, 40)), r.Next(2) == 0),
            13 => new ChangeRequest.FinalizeUpgrade(),
            14 => new ChangeRequest.CountTrial(),
            15 => new ChangeRequest.ReportJump(new ClockJump(r.Next(), r.Next(), U16(r))
            {
                IsInferred = r.Next(2) == 0,
                IsInDowntime = r.Next(2) == 0,
            }),
            16 => new ChangeRequest.Rebuild(RandomList(r, 3, Text)),
            17 => new ChangeRequest.Return(RandomList(r, 3, Text)),
            18 => new ChangeRequest.Rearrange
            {
                Weights = RandomList(r, 3, m => (Text(m), (uint)m.Next())),
                Zones = RandomList(r, 3, m => (Text(m), Text(m))),
                PreferredZones = r.Next(2) == 0 ? null : RandomList(r, 3, Text),
                Regroups = r.Next(2) == 0,
            },
            19 => new ChangeRequest.UpdateToken(RandomToken(r), RandomToken(r)),
            _ => new ChangeRequest.Finish(),
        };
        return change with { IsPlan = r.Next(2) == 0 };
    }

    private static AccessToken RandomToken(Random r) => new(Text(r), (AccessRole)r.Next(1, 4))
    {
        Prefixes = RandomList(r, 4, x => (ReadOnlyMemory<byte>)Blob(x, 20)),
        ReadPrefixes = RandomList(r, 3, x => (ReadOnlyMemory<byte>)Blob(x, 20)),
        Hash = AccessToken.HashOf(Blob(r, 16)),
        NextHash = r.Next(2) == 0 ? [] : AccessToken.HashOf(Blob(r, 16)),
        EndsMs = U64(r),
    };

    private static TokensReply RandomTokens(Random r) => new(r.Next(2) == 0, RandomList(r, 4, RandomToken))
    {
        IsChangingKey = r.Next(2) == 0,
        Uses = RandomList(r, 4, x => new TokenUse(Text(x), (uint)x.Next(), (uint)x.Next())),
    };

    private static ChangeReply RandomChangeReply(Random r) => new()
    {
        Version = U64(r),
        Operation = r.Next(2) == 0 ? null : RandomOperation(r),
        Ended = RandomList(r, 3, RandomOperation),
        Warnings = RandomList(r, 3, Text),
        Replicas = (uint)r.Next(),
        AllReplicas = (uint)r.Next(),
        Bytes = U64(r),
        GivenUp = Text(r),
        Seconds = (uint)r.Next(),
    };

    private static RecoverReply RandomRecovery(Random r) => new()
    {
        PartitionCount = (uint)r.Next(),
        Partitions = RandomList(r, 4, _ => new RecoveredPartition(U16(r), Text(r), U64(r))),
        Vacant = RandomList(r, 3, Text),
    };

    private static LeaseInfo RandomLease(Random r) =>
        new() { Id = U64(r), Name = Blob(r, 40), TtlMs = U64(r), RemainingMs = U64(r), Keys = U16(r), Fence = U64(r), Value = Blob(r, 40) };

    private static ExplainReply RandomExplain(Random r) => new()
    {
        Hash = U64(r),
        Partition = U16(r),
        PartitionCount = (uint)r.Next(),
        RingPosition = U64(r),
        Leader = U16(r),
        Replicas = RandomList(r, 4, RandomReplica),
        LocalRead = Verdict(r),
        QuorumRead = Verdict(r),
        StrongWrite = Verdict(r),
    };

    private static ExplainReplica RandomReplica(Random r) => new()
    {
        Node = U16(r),
        Name = Text(r),
        Zone = Text(r),
        Reachable = r.Next(2) == 0,
        Reason = Text(r),
        Role = (ReplicaRole)r.Next(5),
        LeaderKnown = r.Next(2) == 0,
        Term = U64(r),
        AppliedIndex = U64(r),
        LastIndex = U64(r),
        CommitIndex = U64(r),
        Found = r.Next(2) == 0,
        Tombstone = r.Next(2) == 0,
        Revision = Revision(r),
        ExpiresAtMs = Maybe(r, x => (U64(x) >> 1) + 1),
        StalenessMs = Maybe(r, U64),
        DetachedWrites = (uint)r.Next(),
    };

    private static ExplainVerdict Verdict(Random r) => new(r.Next(2) == 0, Text(r));
}
