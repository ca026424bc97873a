using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Data.Deploys;
using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.History.Documents;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Ctl.Tool;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;

namespace KvStore.Daemon.Ctl;

/// <summary>The kinds of documents by name.</summary>
internal static class Schemas
{
    private const string Prefix = "kvd.";

    private static readonly (string Name, Func<string> Text)[] s_all =
    [
        (AcceptDocument.Schema, AcceptDocument.JsonSchema),
        (ActivityDocument.Schema, ActivityDocument.JsonSchema),
        (ServicesDocument.Schema, ServicesDocument.JsonSchema),
        (BenchDocument.Schema, BenchDocument.JsonSchema),
        (AuthorityDocument.Schema, AuthorityDocument.JsonSchema),
        (CallerDocument.Schema, CallerDocument.JsonSchema),
        (ClusterChangeDocument.Schema, ClusterChangeDocument.JsonSchema),
        (ConflictDocument.Schema, ConflictDocument.JsonSchema),
        (ConnectDocument.Schema, ConnectDocument.JsonSchema),
        (CountDocument.Schema, CountDocument.JsonSchema),
        (DeleteDocument.Schema, DeleteDocument.JsonSchema),
        (DoctorDocument.Schema, DoctorDocument.JsonSchema),
        (DrainDocument.Schema, DrainDocument.JsonSchema),
        (ErrorDocument.Schema, ErrorDocument.JsonSchema),
        (EventDocument.Schema, EventDocument.JsonSchema),
        (ExplainDocument.Schema, ExplainDocument.JsonSchema),
        (GcDocument.Schema, GcDocument.JsonSchema),
        (TokenDocument.Schema, TokenDocument.JsonSchema),
        (KeyRotationDocument.Schema, KeyRotationDocument.JsonSchema),
        (ImportDocument.Schema, ImportDocument.JsonSchema),
        (InitDocument.Schema, InitDocument.JsonSchema),
        (LeaseDocument.Schema, LeaseDocument.JsonSchema),
        (MembersDocument.Schema, MembersDocument.JsonSchema),
        (OperationDocument.Schema, OperationDocument.JsonSchema),
        (OverviewDocument.Schema, OverviewDocument.JsonSchema),
        (ChangesDocument.Schema, ChangesDocument.JsonSchema),
        (DeletedDocument.Schema, DeletedDocument.JsonSchema),
        (PrefixDocument.Schema, PrefixDocument.JsonSchema),
        (ProgressDocument.Schema, ProgressDocument.JsonSchema),
        (ReadDocument.Schema, ReadDocument.JsonSchema),
        (RecordDocument.Schema, RecordDocument.JsonSchema),
        (RecoverDocument.Schema, RecoverDocument.JsonSchema),
        (RepairDocument.Schema, RepairDocument.JsonSchema),
        (RestoreDocument.Schema, RestoreDocument.JsonSchema),
        (PrefixRestoreDocument.Schema, PrefixRestoreDocument.JsonSchema),
        (RingDocument.Schema, RingDocument.JsonSchema),
        (ScanDocument.Schema, ScanDocument.JsonSchema),
        (SecretDocument.Schema, SecretDocument.JsonSchema),
        (SizesDocument.Schema, SizesDocument.JsonSchema),
        (SnapshotDocument.Schema, SnapshotDocument.JsonSchema),
        (ChainDocument.Schema, ChainDocument.JsonSchema),
        (CopyDocument.Schema, CopyDocument.JsonSchema),
        (PlanDocument.Schema, PlanDocument.JsonSchema),
        (DeployDocument.Schema, DeployDocument.JsonSchema),
        (PolicyDocument.Schema, PolicyDocument.JsonSchema),
        (KeyChangeDocument.Schema, KeyChangeDocument.JsonSchema),
        (CommandDocument.Schema, CommandDocument.JsonSchema),
        (UndoPlanDocument.Schema, UndoPlanDocument.JsonSchema),
        (StatusDocument.Schema, StatusDocument.JsonSchema),
        (StopDocument.Schema, StopDocument.JsonSchema),
        (TopDocument.Schema, TopDocument.JsonSchema),
        (VersionDocument.Schema, VersionDocument.JsonSchema),
        (WriteDocument.Schema, WriteDocument.JsonSchema),
    ];

    public static IEnumerable<string> Names => s_all.Select(s => s.Name);

    /// <summary>The JSON Schema of `kvd.write/1`, `write/1` or `write`; null if there is no such kind.</summary>
    public static string? Find(string name)
    {
        var full = name.StartsWith(Prefix, StringComparison.Ordinal) ? name : Prefix + name;
        return Array.Find(s_all, s => s.Name == full || s.Name == full + "/1").Text?.Invoke();
    }
}
