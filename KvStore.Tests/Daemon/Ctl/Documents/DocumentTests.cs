using System.Text;
using System.Text.Json;
using KvStore.Core.Health;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Data.Deploys;
using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.History.Documents;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Ctl.Tool;
using KvStore.Daemon.Measurement;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Rollouts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Documents;

/// <summary>Every document and every text, from fixed values to fixed bytes.</summary>
public sealed class DocumentTests
{
    private static readonly NodeNames s_names = new(Samples.Topology() with { Former = [new FormerMember(4, "n4", 0)] });

    private static readonly InitReply s_bootstrapped = new()
    {
        Size = 3,
        Nodes = [new InitMember(0, "n1", "10.0.0.1:7400")],
        Invitation = "kvd-join:10.0.0.1:7400/0102",
    };

    private static readonly InitReply s_joined = new()
    {
        IsMember = true,
        Size = 3,
        Nodes = [new InitMember(1, "n1", "10.0.0.1:7400"), new InitMember(2, "n2", "10.0.0.2:7400"), new InitMember(3, "n3", "10.0.0.3:7400")],
    };

    private static readonly GcReport s_collection = new(64, 1,
    [
        new GcBlocker(FloorObstacle.Away, 3, 2 * 86_400_000, 5 * 86_400_000, [1, 7]),
        new GcBlocker(FloorObstacle.Unmerged, 2, 0, 0, [7]),
        new GcBlocker(FloorObstacle.Behind, 1, 0, 0, [9]),
        new GcBlocker(FloorObstacle.Removed, 4, 86_400_000, 6 * 86_400_000, [1, 9]),
    ]);

    private static readonly DateTimeOffset s_now = DateTimeOffset.FromUnixTimeMilliseconds(Samples.WallMs);

    private static readonly HostFacts s_neglected = new()
    {
        StartsAtBoot = false,
        IsConfigurationValid = false,
        DataDirectory = "/var/lib/kvd",
        FileSystem = "nfs4",
        IsClockSet = false,
        MemoryBytes = 1L << 30,
        Node = new NodeProcess(300 << 20, 1024),
    };

    private static readonly Dictionary<string, Func<DocumentWriter>> s_documents = new()
    {
        ["write-put"] = () => WriteDocument.Json(Samples.Key, WriteKind.Put, Samples.StrongWrite, s_names, 812),
        ["write-delete"] = () => WriteDocument.Json(
            Samples.Key, WriteKind.Delete, Samples.StrongWrite with { Existed = true, Requested = WriteMode.Fast, Achieved = WriteMode.Fast }, s_names, 812),
        ["write-detached"] = () => WriteDocument.Json(
            [0xff, 0x00], WriteKind.Put,
            Samples.StrongWrite with
            {
                Primary = 0,
                Detached = true,
                Requested = WriteMode.Fast,
                Achieved = WriteMode.Fast,
                AckedBy = default(NodeList).With(9),
            },
            s_names, 5),
        ["write-add"] = () => WriteDocument.Json(
            Samples.Key, WriteKind.Add, Samples.StrongWrite with { Sum = -3, Previous = "2"u8.ToArray() }, s_names, 812, withPrevious: true),
        ["event-put"] = () => EventDocument.Json(
            new WatchEvent { Key = Record.Key, Record = Record with { Lease = 0xab, ExpiresAtMs = null }, Revision = Samples.Revision }, withValues: true),
        ["event-delete"] = () => EventDocument.Json(
            new WatchEvent { Key = Record.Key, Previous = Record, Cause = DeleteCause.Unknown, IsGap = true }, withValues: true),
        ["event-synced"] = () => EventDocument.StateJson(null),
        ["event-stale"] = () => EventDocument.StateJson("partition 7 has no primary"),
        ["read"] = () => ReadDocument.Json(Samples.Key, Samples.LocalRead, ReadConsistency.Local, s_names, 201),
        ["read-expiring"] = () => ReadDocument.Json(
            "\"quoted\" \u00e9\n"u8,
            Samples.LocalRead with
            {
                Value = new byte[] { 0x80 },
                ExpiresAtMs = Samples.WallMs + 1000,
                FromPrimary = true,
                StalenessMs = null,
                Achieved = ReadConsistency.Quorum,
            },
            ReadConsistency.Quorum, s_names, 201),
        ["read-absent"] = () => ReadDocument.Json(
            "nope"u8, new ReadResult { Found = false, Achieved = ReadConsistency.Local, ServedBy = 3, Detached = true }, ReadConsistency.Local, s_names, 7),
        ["scan"] = () => ScanDocument.Json(Record, Page(more: true), ReadConsistency.Local, withValue: true, isLast: false),
        ["scan-last"] = () =>
            ScanDocument.Json(Record, Page(more: true) with { Achieved = ReadConsistency.Quorum }, ReadConsistency.Quorum, withValue: false, isLast: true),
        ["scan-end"] = () => ScanDocument.Json(Record, Page(more: false), ReadConsistency.Local, withValue: true, isLast: true),
        ["error"] = () => ErrorDocument.Json(Samples.Key, NoQuorum, "strong", s_names),
        ["error-condition"] = () => ErrorDocument.Json(
            Samples.Key, new RequestError(KvError.ConditionFailed, "the record is another", Outcome.NotApplied) { Current = Samples.Revision },
            "strong", s_names),
        ["error-unreachable"] = () => ErrorDocument.Json(null, new RequestError(KvError.Unreachable, "no node answers", Outcome.None), null, s_names),
        ["init"] = () => InitDocument.Json(s_bootstrapped),
        ["join"] = () => InitDocument.Json(s_joined),
        ["join-later"] = () => InitDocument.Json(s_joined with { Operation = Samples.Joining }),
        ["accept"] = () => AcceptDocument.Json(new AcceptReply(["n1"])),
        ["drain"] = () => DrainDocument.Json("n3", isUndone: false),
        ["repair"] = () => RepairDocument.Json(new RepairProgress(64, 60, 2, 1, [7])),
        ["token"] = () => TokenDocument.Json(
            new AccessToken("shop", AccessRole.Write) { Hash = new byte[32], Prefixes = ["shop/"u8.ToArray()], EndsMs = Samples.WallMs },
            new TokenUse("shop", 3, 1), "kvd://shop:00@a:7400/key"),
        ["ca"] = () => AuthorityDocument.Json(
            "-----BEGIN CERTIFICATE-----\nAQID\n-----END CERTIFICATE-----\n-----BEGIN CERTIFICATE-----\nBAUG\n-----END CERTIFICATE-----\n"),
        ["whoami"] = () => CallerDocument.Json(
            "n1", isSecured: true, new AccessToken("shop", AccessRole.Read) { Hash = new byte[32], Prefixes = ["shop/"u8.ToArray()] }),
        ["changes"] = () => new ChangesDocument(Samples.Round(), "AQAUAAAA").Json(),
        ["deleted"] = () => DeletedDocument.Json("shop/orders/1"u8),
        ["prefix"] = () => PrefixDocument.Json("shop/orders/"u8),
        ["key"] = () => KeyRotationDocument.Json(isChanging: true),
        ["gc"] = () => GcDocument.Json(s_collection, s_names, Samples.WallMs),
        ["stop"] = () => StopDocument.Json(StopSafety.Of(HealthSamples.Healthy, [3])),
        ["stop-refused"] = () => StopDocument.Json(StopSafety.Of(HealthSamples.Degraded, [2])),
        ["wipe-refused"] = () => StopDocument.Json(StopSafety.WithoutData(HealthSamples.Degraded, [3])),
        ["change"] = () => ClusterChangeDocument.Json(Samples.Change, isPlan: false),
        ["op"] = () => OperationDocument.Json(OperationProgress.Of(Samples.Joining, HealthSamples.Moving)),
        ["op-done"] = () => OperationDocument.Json(OperationProgress.Of(Samples.Replaced, HealthSamples.Moving)),
        ["conflict"] = () => ConflictDocument.Json(Samples.Conflict, s_names),
        ["lease"] = () => LeaseDocument.Json(Samples.Leases[0]),
        ["lease-plain"] = () => LeaseDocument.Json(Samples.Leases[1]),
        ["conflict-shown"] = () => ConflictDocument.Json(Samples.Conflict, s_names, Samples.LocalRead),
        ["recover"] = () => RecoverDocument.Json(Samples.Recovery, isPlan: false),
        ["members"] = () => MembersDocument.Json(Samples.Topology(third: Liveness.Down)),
        ["ring"] = () => RingDocument.Json(HealthSamples.Healthy),
        ["status-healthy"] = () => StatusDocument.Json(HealthSamples.Healthy),
        ["status-degraded"] = () => StatusDocument.Json(HealthSamples.Degraded),
        ["status-critical"] = () => StatusDocument.Json(HealthSamples.Critical),
        ["overview"] = () => new OverviewDocument("n1", "", HealthSamples.Moving, [null, Glance.At(HealthSamples.Moving)], Samples.WallMs)
        {
            Latencies = [default, new(90, 400, 1_200, 5_000)],
            Events = [new(Samples.WallMs, ClusterEventKind.Election, "n1 became the primary of 5 partitions")],
            SnapshotMs = Samples.WallMs - 3_600_000,
        }.Json(),
        ["overview-unknown"] = () => new OverviewDocument("n1", "this node is not a member of a cluster yet", null, [null], Samples.WallMs).Json(),
        ["top"] = () => TopDocument.Json(HealthSamples.Busy(10), HealthSamples.Busy(12)),
        ["doctor"] = () => DoctorDocument.Json([.. Diagnosis.Of(s_neglected).Take(1)]),
        ["explain"] = () => ExplainDocument.Json(Samples.Key, Samples.Explain),
        ["bench"] = () => BenchDocument.Json(Samples.Bench),
        ["progress"] = () => ProgressDocument.Json("saving", 300 << 20, 0.25, Halfway),
        ["progress-unknown"] = () => ProgressDocument.Json("exporting", 0, null, new Throughput()),
        ["snapshot"] = () => new SnapshotDocument("/b/all.snapshot", 12_345_678, Head, End) { IsVerified = true }.Json(),
        ["key-plan"] = () => new PlanDocument(true, new(0, 1, 0, 3), [new("replace", "k"u8.ToArray(), "- 1\n+ 2\n")]).Json(),
        ["services"] = () => Reports.Document.Json(),
        ["deploy"] = () => new DeployDocument(
            new(false, new(0, 1, 0, 3), [new("replace", "k"u8.ToArray(), null)]), DeployResult.Undone, "It is undone.",
            Reports.Document)
        { UndoneKeys = ["k"u8.ToArray()] }.Json(),
        ["activity"] = () => ActivityDocument.Json(
            new([new(new(AuthorKind.Token, "shop", "10.0.0.7"), [], false, 940, 12, 3)], [new(Author.Unknown, "a/k"u8.ToArray(), false, 900, 0, 0)], [3]),
            NodeNames.Numbers),
        ["sizes"] = () => SizesDocument.Json(SizeSurvey.RunAsync(2, "a/"u8.ToArray(), 1, _ => Task.FromResult(
            new SizesReply(default, new([], 1, 3, 40), [new("a/b/"u8.ToArray(), 2, 10, 7)], [new("a/k"u8.ToArray(), 1, 3, 40)]))).Result),
        ["history-policies"] = () => PolicyDocument.Json(new([new("a/"u8.ToArray(), 20, 60_000) { CompleteMs = Samples.WallMs }], 900)),
        ["key-change"] = () => KeyChangeDocument.Json(new("a/k"u8.ToArray(), Samples.WallMs, []), new RecordedChange
        {
            Kind = RecordedChangeKind.Delete,
            TimeMs = Samples.WallMs,
            Revision = new WireRevision(7, 318, (ulong)Samples.WallMs << 16, 2),
            By = new Author(AuthorKind.Token, "deploy", "10.0.0.7"),
        }),
        ["command"] = () => CommandDocument.Json(SampleUndo().Command!),
        ["undo-plan"] = () => new UndoPlanDocument(SampleUndo(), 16) { Stamp = new ChangeStamp("80e1c6b2d95f", 1) }.Json(),
        ["snapshot-chain"] = () => new ChainDocument("/b/all.snapshot", Head.ClusterId, 12_345, [Samples.WallMs, Samples.WallMs + 60_000], null).Json(),
        ["restore"] = (Restored with { Tokens = ["shop"] }).Json,
        ["snapshot-copy"] = new CopyDocument(2, 12_345, ["kvd-20261128T040000Z.snapshot"], []).Json,
        ["prefix-restore"] = new PrefixRestoreDocument([.. "a/"u8], 9, new(true, new(1, 2, 3, 6), []), End).Json,
        ["connect"] = () => ConnectDocument.Json("shop", "kvd://shop:SECRET@host1:7400,host2:7400,host3:7400/KEY"),
        ["secret"] = () => SecretDocument.Json([.. Enumerable.Range(0, 32).Select(number => (byte)number)]),
        ["import"] = new ImportDocument(1_999, 1, 4, 3, 2).Json,
        ["count"] = () => CountDocument.Json(1_999, ReadConsistency.Local, Page(more: true), Page(more: false)),
        ["delete"] = () => DeleteDocument.Json("tmp/"u8, 1_999),
        ["record"] = () => RecordDocument.Json(Samples.Key, [0xff], (ulong)Samples.WallMs),
        ["version"] = VersionDocument.Json,
    };

    private static readonly Dictionary<string, Func<string>> s_texts = new()
    {
        ["write-put"] = () => WriteDocument.Text(Samples.Key, WriteKind.Put, Samples.StrongWrite, s_names, namesKey: false),
        ["write-delete"] = () => WriteDocument.Text(Samples.Key, WriteKind.Delete, Samples.StrongWrite with { Existed = true }, s_names, namesKey: true)
            + WriteDocument.Text(
                [0xff, 0x0a], WriteKind.Delete, Samples.StrongWrite with { Detached = true, Achieved = WriteMode.Fast }, NodeNames.Numbers, namesKey: true),
        ["error"] = () => CtlError.Text(Samples.Key, NoQuorum, s_names),
        ["error-condition"] = () => CtlError.Text(
            Samples.Key, new RequestError(KvError.ConditionFailed, "there is another", Outcome.NotApplied) { Current = WireRevision.None }, s_names),
        ["init"] = () => InitDocument.Text(s_bootstrapped),
        ["init-loopback"] = () => InitDocument.Text(s_bootstrapped with { Nodes = [new InitMember(0, "n1", "127.0.0.1:7400")] }),
        ["join-second"] = () => InitDocument.Text(s_joined with { IsMember = false, Nodes = s_joined.Nodes.Take(2).ToArray() }),
        ["join"] = () => InitDocument.Text(s_joined),
        ["join-later"] = () => InitDocument.Text(s_joined with { Operation = Samples.Joining }),
        ["repair"] = () => RepairDocument.Line(new RepairProgress(64, 60, 2, 1, [])) + "\n" + RepairDocument.Text(new RepairProgress(64, 64, 0, 0, []))
            + RepairDocument.Text(new RepairProgress(64, 62, 0, 0, [7, 12])),
        ["gc"] = () => GcDocument.Text(s_collection, s_names, Samples.WallMs) + GcDocument.Text(new GcReport(64, 0, []), s_names, Samples.WallMs),
        ["stop"] = () => StopDocument.Text(StopSafety.Of(HealthSamples.Healthy, [3])) + StopDocument.Text(StopSafety.Of(HealthSamples.Healthy, [3, 2])),
        ["stop-refused"] = () =>
            StopDocument.Text(StopSafety.Of(HealthSamples.CatchingUp, [2])) + StopDocument.Text(StopSafety.Of(HealthSamples.Healthy, [1, 2, 3])),
        ["wipe"] = () =>
            StopDocument.Text(StopSafety.WithoutData(HealthSamples.Healthy, [3])) + StopDocument.Text(StopSafety.WithoutData(HealthSamples.Degraded, [3]))
            + StopDocument.Text(StopSafety.WithoutData(HealthSamples.Degraded, [2, 3])),
        ["change"] = () => ClusterChangeDocument.Text(Samples.Change, isPlan: false),
        ["change-repeated"] = () => ClusterChangeDocument.Text(Samples.Change with { Ended = [], Replicas = 0, Bytes = 0 }, isPlan: false),
        ["change-done"] = () => ClusterChangeDocument.Text(new ChangeReply { Version = 12, Operation = Samples.Replaced }, isPlan: true),
        ["change-plan"] = () =>
            ClusterChangeDocument.Text(
                Samples.Change with { GivenUp = "n4 cannot be reached. Fast writes that only it has are missing until it starts" }, isPlan: true),
        ["op"] = () =>
            OperationDocument.Text(OperationProgress.Of(Samples.Joining, HealthSamples.Moving))
            + OperationDocument.Text(OperationProgress.Of(Samples.Replaced, HealthSamples.Moving)),
        ["op-list"] = () =>
            OperationDocument.Table(
                [.. new[] { Samples.Replaced, Samples.Joining }.Select(operation => OperationProgress.Of(operation, HealthSamples.Moving))]),
        ["lease"] = () => LeaseDocument.Table(Samples.Leases),
        ["status-moving"] = () => StatusDocument.Text(HealthSamples.Moving, color: false),
        ["conflict"] = () => ConflictDocument.Table([Samples.Conflict], s_names) + ConflictDocument.Text(Samples.Conflict, s_names, Samples.LocalRead),
        ["recover"] = () => RecoverDocument.Text(Samples.Recovery, isPlan: false, ["n2"]),
        ["recover-plan"] = () =>
            RecoverDocument.Text(Samples.Recovery with { Partitions = [.. Samples.Recovery.Partitions.Take(1)], Vacant = [] }, isPlan: true, ["n2", "n3"]),
        ["status-lost"] = () => StatusDocument.Text(HealthSamples.Lost, color: false),
        ["status-standing-still"] = () => StatusDocument.Text(HealthSamples.StandingStill, color: false),
        ["members"] = () => MembersDocument.Text(Samples.Topology(third: Liveness.Down)),
        ["ring"] = () => RingDocument.Text(HealthSamples.Healthy),
        ["ring-moving"] = () => RingDocument.Text(HealthSamples.Moving),
        ["status-healthy"] = () => StatusDocument.Text(HealthSamples.Healthy, color: false),
        ["status-degraded"] = () => StatusDocument.Text(HealthSamples.Degraded, color: true),
        ["status-critical"] = () => StatusDocument.Text(HealthSamples.Critical, color: false),
        ["status-catching-up"] = () => StatusDocument.Text(HealthSamples.CatchingUp, color: false),
        ["status-conditions"] = () => string.Join("\n", Enum.GetValues<NodeCondition>().Skip(1).Select(condition =>
            StatusDocument.Text(
                HealthSamples.Third(view => view with { Condition = condition, StoresNothing = condition == NodeCondition.DiskFull }), color: false))),
        ["services"] = () => Reports.Document.Text(),
        ["top"] = () =>
            TopDocument.Text(HealthSamples.Busy(10), HealthSamples.Busy(12), color: false) + "\n"
            + TopDocument.Text(HealthSamples.Degraded, HealthSamples.Degraded, color: true),
        ["doctor"] = () =>
            DoctorDocument.Text(
                [.. Diagnosis.Of(HealthSamples.Neglected, s_now), .. Diagnosis.Of(HealthSamples.Degraded, s_now), .. Diagnosis.Of(s_neglected)], ""),
        ["check"] = () => string.Concat(
            MonitoringState.Of(HealthSamples.Healthy, null, s_now).Line, MonitoringState.Of(HealthSamples.Degraded, null, s_now).Line,
            MonitoringState.Of(HealthSamples.Critical, null, s_now).Line,
            MonitoringState.Of(HealthSamples.Healthy, TimeSpan.FromHours(36), s_now).Line,
            MonitoringState.Of(HealthSamples.Neglected, TimeSpan.FromHours(36), s_now).Line,
            MonitoringState.Of(new RequestError(KvError.Unreachable, "a:7400 refuses connections", Outcome.None)).Line,
            MonitoringState.Of(new RequestError(KvError.NotInitialized, "there is no cluster yet", Outcome.None)).Line),
        ["explain"] = () => ExplainDocument.Text(Samples.Key, Samples.Explain),
        ["bench"] = () => BenchDocument.Text(Samples.Bench),
        ["progress"] = () => ProgressBar.Line("saving", 300 << 20, 0.25, Halfway) + "\n" + ProgressBar.Line("exporting", 0, null, new Throughput()) + "\n",
        ["snapshot"] = () => new SnapshotDocument("/b/all.snapshot", 12_345_678, Head, End) { IsVerified = true }.Text(),
        ["restore"] = () => Restored.Text() + (Restored with { Kept = 0, Cluster = Restored.Snapshot }).Text(),
        ["import"] = () => new ImportDocument(1_999, 1).Text() + new ImportDocument(1_999, 0, 4, 3, 2).Text(),
        ["restore-other-values"] = () => (Restored with { Cluster = Restored.Snapshot with { Digest = 1 } }).Text(),
        ["version"] = VersionDocument.Text,
    };

    private static IEnumerable<string> DocumentNames => s_documents.Keys;

    private static IEnumerable<string> TextNames => s_texts.Keys;

    private static RequestError NoQuorum => new(KvError.NoQuorum, "1 of 3 replicas answered, 2 needed", Outcome.NotApplied)
    {
        Retryable = true,
        Missing = [new MissingNode(2, "down"), new MissingNode(3, "down")],
        Advice = "see 'kvctl cluster status'",
    };

    private static Throughput Halfway
    {
        get
        {
            var pace = new Throughput();
            pace.Note(TimeSpan.FromSeconds(4), 300 << 20, 0.25);
            return pace;
        }
    }

    private static SnapshotHead Head => new(7, Samples.ClusterId, 2, (ulong)Samples.WallMs, "0.1.0");

    private static SnapshotEnd End =>
        new(
            (ulong)Samples.WallMs + 9_000,
            [new SnapshotPartition(1, 3, 7, 318, new SnapshotTally(2_000, 500_000, 10, 0xabc)), new SnapshotPartition(1, 0, 7, 9, default)]);

    private static RestoreDocument Restored => new(1_989, 1, 10, End.Tally, End.Tally with { Records = 2_001 });

    private static ScanRecord Record => new("a/1"u8.ToArray(), "one"u8.ToArray(), Samples.Revision, (ulong)Samples.WallMs);

    [TestCaseSource(nameof(DocumentNames))]
    public void Documents_are_as_pinned(string name) => GoldenFile.Check(name + ".json", Print(s_documents[name]()));

    [TestCaseSource(nameof(TextNames))]
    public void Texts_are_as_pinned(string name) => GoldenFile.Check(name + ".txt", s_texts[name]());

    [TestCaseSource(nameof(DocumentNames))]
    public void Documents_fit_the_schema_they_name(string name)
    {
        var document = JsonElement.Parse(Print(s_documents[name]()));
        var schemaName = document.GetProperty("schema").GetString()!;
        var schema = JsonElement.Parse(Schemas.Find(schemaName)!);
        JsonSchemaCheck.Errors(schema, document).ShouldBeEmpty();
        schema.GetProperty("$id").GetString().ShouldBe(schemaName);
    }

    [Test]
    public void Every_schema_has_a_pinned_document()
    {
        var pinned = GoldenFile.Documents().Select(path => JsonElement.Parse(File.ReadAllText(path)).GetProperty("schema").GetString()!);
        pinned.Distinct().Order(StringComparer.Ordinal).ShouldBe(Schemas.Names.Order(StringComparer.Ordinal));
    }

    /// <summary>A script that knows a field of one document knows it in all. After a release, nothing could repair that.</summary>
    [Test]
    public void A_field_has_the_same_shape_in_all_documents()
    {
        var fields = Schemas.Names.SelectMany(name => Fields(JsonElement.Parse(Schemas.Find(name)!)))
            .Where(field => field.Name is not ("schema" or "ok"));
        foreach (var same in fields.GroupBy(field => field.Name)) same.Select(field => field.Shape).Distinct().ShouldHaveSingleItem(same.Key);
    }

    /// <summary>The fields of a document and of all objects in it.</summary>
    private static IEnumerable<(string Name, string Shape)> Fields(JsonElement schema)
    {
        if (schema.TryGetProperty("anyOf", out var either)) return Fields(either[0]);
        if (schema.TryGetProperty("items", out var item)) return Fields(item);
        return schema.TryGetProperty("properties", out var properties)
            ? properties.EnumerateObject().Where(field => !IsDeprecated(field.Value))
                .SelectMany(field => Fields(field.Value).Prepend((field.Name, ShapeOf(field.Value))))
            : [];
    }

    /// <summary>The first release had no such rule, and its fields keep their shapes.</summary>
    private static bool IsDeprecated(JsonElement field) =>
        field.TryGetProperty("description", out var meaning) && meaning.GetString()!.StartsWith("deprecated: ", StringComparison.Ordinal);

    /// <summary>Whether it may be null, and which words there are, is up to each document.</summary>
    private static string ShapeOf(JsonElement schema)
    {
        if (schema.TryGetProperty("anyOf", out var either)) return ShapeOf(either[0]);
        if (schema.TryGetProperty("items", out var item)) return $"list of {ShapeOf(item)}";
        if (schema.TryGetProperty("pattern", out var pattern)) return pattern.GetString()!;
        return schema.TryGetProperty("type", out var type) ? type.GetString()!.Replace("integer", "number") : "string";
    }

    [Test]
    public void A_document_that_lacks_a_field_or_has_a_wrong_one_does_not_fit()
    {
        var schema = JsonElement.Parse(Schemas.Find("read")!);
        var good = Print(s_documents["read"]());
        foreach (var bad in (string[])[good.Replace("\"found\":true,", ""), good.Replace("\"found\":true", "\"found\":1"),
            good.Replace("\"role\":\"replica\"", "\"role\":\"other\""), good.Replace("{\"utf8\":\"v\"}", "{\"utf16\":\"v\"}"),
            good.Replace(".123Z", "Z"), good.Replace("\"found\"", "\"extra\":1,\"found\"")])
        {
            bad.ShouldNotBe(good);
            JsonSchemaCheck.Errors(schema, JsonElement.Parse(bad)).ShouldNotBeEmpty(bad);
        }
    }

    [Test]
    public void A_schema_with_an_unknown_keyword_is_refused()
    {
        var schema = JsonElement.Parse("""{"properties": {"count": {"minimun": 1}}}""");
        Should.Throw<Exception>(() => JsonSchemaCheck.Errors(schema, JsonElement.Parse("{}")))
            .Message.ShouldContain("minimun");
    }

    [Test]
    public void A_cursor_survives_its_text_form()
    {
        ScanDocument.TryParseCursor(ScanDocument.CursorText(Page(more: true))!, out var cursor).ShouldBeTrue();
        cursor.ToArray().ShouldBe(new byte[] { 0xfb, 0xff, 0x01 });
        ScanDocument.TryParseCursor("not a cursor", out _).ShouldBeFalse();
        ScanDocument.CursorText(Page(more: false)).ShouldBeNull();
    }

    private static ScanPage Page(bool more) => new()
    {
        Records = [Record],
        More = more,
        Cursor = more ? new byte[] { 0xfb, 0xff, 0x01 } : default,
        StalenessMs = more ? 12 : null,
    };

    private static string Print(DocumentWriter document)
    {
        using (document) return Encoding.UTF8.GetString(document.Finish().Span);
    }

    private static UndoPlan SampleUndo()
    {
        var old = new RecordedChange { Kind = RecordedChangeKind.Baseline, Found = true, Value = "1"u8.ToArray() };
        var deletion = new RecordedChange { Kind = RecordedChangeKind.Delete, TimeMs = Samples.WallMs, By = new(AuthorKind.Token, "deploy", "10.0.0.7") };
        var history = new KeyHistory("a/k"u8.ToArray(), 0, [old, deletion]);
        var plan = new UndoPlan(16) { Command = new RecordedCommand(new ChangeStamp("3f9c21d07ab4", 1), history.Key, deletion) };
        plan.Command.Add(history.Key, deletion);
        plan.Steps.Add(UndoStep.Of(history, Verdict.Before(history, 1), end: 2, current: default, conflict: null, Samples.WallMs));
        return plan;
    }
}
