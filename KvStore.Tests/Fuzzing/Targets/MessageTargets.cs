using KvStore.Core.Node.Requests.Data;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>The bodies of all requests and replies. Their decoders throw <see cref="WireException"/> and nothing else.</summary>
internal static class MessageTargets
{
    private static readonly Dictionary<string, string[]> Decoders = new()
    {
        ["Hello"] = [$"{nameof(Hello)}.{nameof(Hello.Decode)}"],
        ["HelloAck"] = [$"{nameof(HelloAck)}.{nameof(HelloAck.Decode)}"],
        ["Error"] = [$"{nameof(ErrorReply)}.{nameof(ErrorReply.Decode)}", "ConsistencyNames.ReadOutcome", "MissingNode.ReadList"],
        ["Write"] = [$"{nameof(WriteRequestView)}.{nameof(WriteRequestView.Decode)}", "WriteCondition.Read", "ConsistencyNames.ReadWriteMode"],
        ["WriteReply"] = [$"{nameof(WriteReply)}.{nameof(WriteReply.Decode)}", "NodeList.Read"],
        ["Get"] = [$"{nameof(GetRequestView)}.{nameof(GetRequestView.Decode)}", "ConsistencyNames.ReadReadConsistency"],
        ["GetReply"] = [$"{nameof(GetReply)}.{nameof(GetReply.Decode)}", "WireRevision.Read"],
        ["Scan"] = [$"{nameof(ScanRequest)}.{nameof(ScanRequest.Decode)}"],
        ["ScanReply"] = [$"{nameof(ScanReply)}.{nameof(ScanReply.Decode)}", "ScanReply.DecodeInPlace"],
        ["Changes"] = [$"{nameof(ChangesRequest)}.{nameof(ChangesRequest.Decode)}", "FeedPosition.Read"],
        ["ChangesReply"] = [$"{nameof(ChangesReply)}.{nameof(ChangesReply.Decode)}"],
        ["Cut"] = ["CutRequest.Decode"],
        ["CutReply"] = ["CutReply.Decode"],
        ["KeyHistory"] = ["KeyHistoryRequest.Decode"],
        ["KeyHistoryReply"] =
            [
                "KeyHistoryReply.Decode", "KeyHistory.Decode", "RecordedChange.Decode", "RecordedChange.DecodeStored",
                "Author.Decode", "WriteOrigin.Decode", "HistoryPolicies.Decode", "HistoryPolicy.Decode",
                "PolicyLineage.Decode", "ChangeStamp.Parse",
            ],
        ["Sizes"] = ["SizesRequest.Decode"],
        ["SizesReply"] = ["SizesReply.Decode", "SizeRow.Decode"],
        ["Activity"] = ["ActivityFilter.Decode"],
        ["ActivityReply"] = ["ActivityReply.Decode", "ActivityRow.Decode"],
        ["ServiceReport"] = ["ServiceReport.Decode", "ServiceReport.Read", "ServiceProcess.Read"],
        ["ServicesReply"] = ["ServicesReply.Decode", "ReceivedReport.Read"],
        ["Export"] = [$"{nameof(ExportRequest)}.{nameof(ExportRequest.Decode)}"],
        ["ExportReply"] = [$"{nameof(ExportReply)}.{nameof(ExportReply.Decode)}"],
        ["Conflicts"] = [$"{nameof(ConflictId)}.{nameof(ConflictId.Decode)}", "ConflictId.TryParse", "ConflictId.Read"],
        ["ConflictsReply"] = [$"{nameof(ConflictsReply)}.{nameof(ConflictsReply.Decode)}", "Conflict.Read"],
        ["Leases"] = [$"{nameof(LeasesRequest)}.{nameof(LeasesRequest.Decode)}"],
        ["LeasesReply"] = [$"{nameof(LeasesReply)}.{nameof(LeasesReply.Decode)}"],
        ["Init"] = [$"{nameof(InitRequest)}.{nameof(InitRequest.Decode)}"],
        ["Join"] = [$"{nameof(JoinRequest)}.{nameof(JoinRequest.Decode)}"],
        ["Invite"] = [$"{nameof(InviteRequest)}.{nameof(InviteRequest.Decode)}"],
        ["InitReply"] = [$"{nameof(InitReply)}.{nameof(InitReply.Decode)}"],
        ["TopologyReply"] = [$"{nameof(TopologyReply)}.{nameof(TopologyReply.Decode)}", "FormerMember.Decode", "FeatureLevel.Decode", "RestoreState.Decode"],
        ["TopologyChanged"] = [$"{nameof(TopologyChanged)}.{nameof(TopologyChanged.Decode)}"],
        ["StatusReply"] =
            ["StatusReply.Decode", "PeerView.Decode", "PartitionMove.Decode", "Traffic.Decode", "RequestCounts.Decode", "UsageReport.Decode",
                "BackupReport.Decode", "PartitionSize.Decode", "RebuildNote.Decode", "CopyReport.Decode", "ExpiryWarning.Decode"],
        ["Explain"] = [$"{nameof(ExplainRequest)}.{nameof(ExplainRequest.Decode)}"],
        ["Drain"] = [$"{nameof(DrainRequest)}.{nameof(DrainRequest.Decode)}"],
        ["DrainReply"] = [$"{nameof(DrainReply)}.{nameof(DrainReply.Decode)}"],
        ["Repair"] = [$"{nameof(RepairRequest)}.{nameof(RepairRequest.Decode)}"],
        ["FloorsReply"] = [$"{nameof(FloorsReply)}.{nameof(FloorsReply.Decode)}"],
        ["RepairReply"] = [$"{nameof(RepairReply)}.{nameof(RepairReply.Decode)}"],
        ["TokensReply"] = [$"{nameof(TokensReply)}.{nameof(TokensReply.Decode)}", "AccessToken.DecodeListed"],
        ["ChangeKey"] = [$"{nameof(ChangeKeyRequest)}.{nameof(ChangeKeyRequest.Decode)}"],
        ["Accept"] = [$"{nameof(AcceptRequest)}.{nameof(AcceptRequest.Decode)}"],
        ["AcceptReply"] = [$"{nameof(AcceptReply)}.{nameof(AcceptReply.Decode)}"],
        ["Times"] = [$"{nameof(TimesRequest)}.{nameof(TimesRequest.Decode)}"],
        ["TimesReply"] = [$"{nameof(TimesReply)}.{nameof(TimesReply.Decode)}", "NodeTimes.Read"],
        ["Recover"] = [$"{nameof(RecoverRequest)}.{nameof(RecoverRequest.Decode)}"],
        ["RecoverReply"] = [$"{nameof(RecoverReply)}.{nameof(RecoverReply.Decode)}"],
        ["ChangeTopology"] = [$"{nameof(ChangeRequest)}.{nameof(ChangeRequest.Decode)}", "NewMember.Decode",
            "AccessToken.Decode", "AccessToken.DecodeWhole", "ClockJump.Decode"],
        ["ChangeTopologyReply"] = [$"{nameof(ChangeReply)}.{nameof(ChangeReply.Decode)}", "ClusterOperation.Decode", "NodeWeight.Decode", "Arrangement.Decode"],
        ["ExplainReply"] = [$"{nameof(ExplainReply)}.{nameof(ExplainReply.Decode)}", "ExplainReplica.Read"],
    };

    public static IEnumerable<IDecoderTarget> All =>
    [
        .. RandomMessages.All.Select(
        message => Target($"message-{message.Name}", Decoders[message.Name], message.Make, b => message.Again(b), roundTrips: true)),
        Target("message-Write-check", ["WriteRequestView.Check", "WriteRequestView.First"], Valid("Write"), CheckWrite),
        Target("message-Get-check", ["GetRequestView.Check", "GetRequestView.First"], Valid("Get"), CheckGet),
        Target("message-Scan-check", ["ScanRequest.Check"], Valid("Scan"), b => [CodeOf(ScanRequest.Decode(b.Span).Check())]),
        Target("message-ScanReply-share", ["EncodedShare.Of"], OneShare, MergeShare),
        Target("message-Changes-check", ["ChangesRequest.Check"], Valid("Changes"), b => [CodeOf(ChangesRequest.Decode(b.Span).Check())]),
        Target("message-WriteReply-single", [$"{nameof(WriteReply)}.{nameof(WriteReply.DecodeSingle)}"], OneResult, ReadOneResult),
        Target("message-WriteReply-atomic", [$"{nameof(WriteReply)}.{nameof(WriteReply.DecodeAtomic)}"], EqualResults, ReadEqualResults),
        Target("message-GetReply-single", [$"{nameof(GetReply)}.{nameof(GetReply.DecodeSingle)}"], OneAnswer, ReadOneAnswer),
    ];

    private static DecoderTarget Target(string name, string[] covers, Func<Random, byte[]> valid, Func<ReadOnlyMemory<byte>, byte[]> read,
        bool roundTrips = false) => new()
        {
            Name = name,
            Covers = covers,
            Valid = valid,
            Read = body => Decoded.Of(read(body)),
            Refuses = [typeof(WireException)],
            RoundTrips = roundTrips,
        };

    private static byte[] OneShare(Random random) => RandomMessages.Bytes(
        output => ScanReply.Encode(output, ScanReply.Decode(Valid("ScanReply")(random)) with { More = false }));

    private static byte[] MergeShare(ReadOnlyMemory<byte> body)
    {
        using var share = EncodedShare.Of(body.Span);
        var scan = new ScanRequest { Listing = new ListingFilter(Delimiter: "/"u8.ToArray()) };
        return RandomMessages.Bytes(output => MergedRecords.Write(output, scan, [share], end: null));
    }

    private static Func<Random, byte[]> Valid(string name) => RandomMessages.All.Single(message => message.Name == name).Make;

    private static byte[] CheckWrite(ReadOnlyMemory<byte> body)
    {
        var view = WriteRequestView.Decode(body.Span);
        return [CodeOf(view.Check()), (byte)view.Count, (byte)view.First.Key.Length, (byte)view.First.Condition.Kind];
    }

    private static byte[] CheckGet(ReadOnlyMemory<byte> body)
    {
        var view = GetRequestView.Decode(body.Span);
        return [CodeOf(view.Check()), (byte)view.Count, (byte)view.First.Key.Length];
    }

    private static byte CodeOf(RequestFault? fault) => (byte)(fault?.Code ?? KvError.None);

    private static byte[] OneResult(Random random) =>
        RandomMessages.Bytes(o => WriteReply.Encode(o, WriteMode.Strong, [RandomMessages.RandomWriteResult(random) with { Error = KvError.None }]));

    private static byte[] ReadOneResult(ReadOnlyMemory<byte> body)
    {
        var result = WriteReply.DecodeSingle(body.Span);
        return RandomMessages.Bytes(o => WriteReply.Encode(o, result));
    }

    private static byte[] EqualResults(Random random) =>
        RandomMessages.Bytes(o => WriteReply.Encode(o, RandomMessages.RandomWriteResult(random) with { Requested = WriteMode.Strong, Error = KvError.None },
            operations: 1 + random.Next(3)));

    private static byte[] ReadEqualResults(ReadOnlyMemory<byte> body)
    {
        var result = WriteReply.DecodeAtomic(body.Span);
        return RandomMessages.Bytes(o => WriteReply.Encode(o, result));
    }

    private static byte[] OneAnswer(Random random) =>
        RandomMessages.Bytes(o => GetReply.Encode(o, [RandomMessages.RandomReadResult(random) with { Error = KvError.None }]));

    private static byte[] ReadOneAnswer(ReadOnlyMemory<byte> body)
    {
        var answer = GetReply.DecodeSingle(body.Span);
        return RandomMessages.Bytes(o => GetReply.Encode(o, [answer]));
    }
}
