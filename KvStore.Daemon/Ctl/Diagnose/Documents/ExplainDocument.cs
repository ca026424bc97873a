using System.Globalization;
using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Reporting.Legacy;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>Which nodes hold a key, and what each of them has.</summary>
internal static class ExplainDocument
{
    public const string Schema = "kvd.explain/1";

    private const string None = "-";

    public static DocumentWriter Json(ReadOnlySpan<byte> key, ExplainReply reply)
    {
        var document = new DocumentWriter(Schema, ok: true)
            .Bytes("key", key)
            .Text("hash", Hex(reply.Hash))
            .Number("partition", reply.Partition)
            .Number("partitions", reply.PartitionCount)
            .Text("ring_position", Hex(reply.RingPosition))
            .Text("primary", Primary(reply))
            .List("nodes", reply.Replicas, WriteReplica);
        WriteVerdict(document, "local_read", reply.LocalRead);
        WriteVerdict(document, "quorum_read", reply.QuorumRead);
        WriteVerdict(document, "strong_write", reply.StrongWrite);
        if (reply.FastWrite.Why.Length > 0) WriteVerdict(document, "fast_write", reply.FastWrite);
        else document.Text("fast_write", null);
        return document.OldExplainReplicas(reply, NameOf, Role);
    }

    public static string Text(ReadOnlySpan<byte> key, ExplainReply reply)
    {
        var text = new StringBuilder();
        text.Append($"{KeyText.Display(key)}\n");
        text.Append(
            $"partition {reply.Partition} of {reply.PartitionCount}, hash {Hex(reply.Hash)}, "
            + $"{(Primary(reply) is { } primary ? $"primary {primary}" : "no primary known")}\n\n");
        var table = new TextTable("REPLICA", "ROLE", "APPLIED", "STALE", "RECORD", "VERSION", "WRITTEN").Right("APPLIED", "STALE");
        foreach (var replica in reply.Replicas) table.Add(Row(replica));
        table.AppendTo(text);
        text.Append('\n');
        foreach (var replica in reply.Replicas.Where(r => r.Reason.Length > 0))
            text.Append(HumanText.Wrap($"{NameOf(replica)} {replica.Reason}"));
        text.Append(VerdictText("local read", reply.LocalRead));
        text.Append(VerdictText("quorum read", reply.QuorumRead));
        text.Append(VerdictText("strong write", reply.StrongWrite));
        if (reply.FastWrite.Why.Length > 0) text.Append(VerdictText("fast write", reply.FastWrite));
        return text.ToString();
    }

    public static string JsonSchema()
    {
        var verdict = Shape.Object(
            new Field("possible", Shape.Flag, "whether it would succeed now"),
            new Field("why", Shape.Text, "the reason"));
        return Shape.Document(
            Schema, ok: true, "A key's partition, and the state of its replicas.",
            [
                RecordFields.Key,
                new("hash", Shape.Pattern("^[0-9a-f]{16}$"), "XXH3-64 of the key's hash tag"),
                new("partition", Shape.Integer, "the partition that holds the key"),
                new("partitions", Shape.Integer, "total number of partitions"),
                new("ring_position", Shape.Pattern("^[0-9a-f]{16}$"), "the partition's own position on the ring"),
                new("primary", Shape.Text.OrNull(), "the node that leads it; null: not known"),
                new("nodes", Shape.List(Shape.Object(ReplicaFields())), "the nodes that hold it, in preference order"),
                new("local_read", verdict, "whether a local read would succeed now"),
                new("quorum_read", verdict, "whether a quorum read would succeed now"),
                new("strong_write", verdict, "whether a strong write would succeed now"),
                new("fast_write", verdict.OrNull(), "whether a fast write would succeed now; null if the node runs an older release"),
                OldFields.ExplainReplicas,
            ]);
    }

    private static Field[] ReplicaFields() =>
    [
        new("name", Shape.Text, "node name"),
        RecordFields.Zone,
        new("reachable", Shape.Flag, "whether it responded"),
        new("what", Shape.Text.OrNull(), "human-readable problem: a clause that follows the node's name"),
        new(
            "role", Shape.OneOf("primary", "replica", "candidate", "learner").OrNull(),
            "its Raft role; this and the following fields are null if the replica cannot report its state"),
        new("term", Shape.Wide.OrNull(), "its current term"),
        new("applied_index", Shape.Wide.OrNull(), "index of its last applied log entry"),
        new("last_index", Shape.Wide.OrNull(), "index of its last log entry"),
        new("commit_index", Shape.Wide.OrNull(), "its commit index"),
        new("found", Shape.Flag.OrNull(), "whether it has a live record"),
        .. RecordFields.RevisionFields("its record or tombstone"),
        new("tombstone", Shape.Flag.OrNull(), "whether it has a tombstone for the key"),
        new("expires_at", Shape.Moment.OrNull(), "when the record expires; null: never"),
        new("staleness_ms", Shape.Integer.OrNull(), "upper bound on its staleness; null if there is none"),
        new("detached_writes", Shape.Integer.OrNull(), "fast writes that it accepted without a primary and has not merged yet"),
    ];

    private static void WriteReplica(DocumentWriter document, ExplainReplica replica)
    {
        var role = Role(replica);
        document
            .Text("name", NameOf(replica))
            .Optional("zone", replica.Zone)
            .Flag("reachable", replica.Reachable)
            .Optional("what", replica.Reason)
            .Text("role", role);
        foreach (var (name, value) in ((string, ulong)[])[
            ("term", replica.Term), ("applied_index", replica.AppliedIndex), ("last_index", replica.LastIndex), ("commit_index", replica.CommitIndex)])
            document.Wide(name, role is null ? null : value);
        document
            .Flag("found", role is null ? null : replica.Found)
            .Revision(replica.Revision)
            .Flag("tombstone", role is null ? null : replica.Tombstone)
            .Moment("expires_at", (long?)replica.ExpiresAtMs)
            .Number("staleness_ms", (long?)replica.StalenessMs)
            .Number("detached_writes", role is null ? null : replica.DetachedWrites);
    }

    private static void WriteVerdict(DocumentWriter document, string name, ExplainVerdict verdict)
    {
        document.Json.WriteStartObject(name);
        document.Flag("possible", verdict.Possible).Text("why", verdict.Why);
        document.Json.WriteEndObject();
    }

    private static string[] Row(ExplainReplica replica)
    {
        if (Role(replica) is not { } role) return [NameOf(replica), .. Enumerable.Repeat(None, 6)];
        return [
            NameOf(replica), role, Number(replica.AppliedIndex),
            replica.StalenessMs is { } stale ? SpokenDuration.Of(TimeSpan.FromMilliseconds(stale)) : None,
            replica.Found ? "live" : replica.Tombstone ? "deleted" : "absent",
            replica.Revision.IsNone ? None : replica.Revision.VersionText,
            replica.Revision.IsNone ? None : DocumentWriter.MomentText(replica.Revision.WallMs)];
    }

    private static string VerdictText(string what, ExplainVerdict verdict) =>
        HumanText.Wrap($"{what}: {(verdict.Possible ? "possible" : "refused")}{(verdict.Why.Length > 0 ? ", " + verdict.Why : "")}");

    private static string? Primary(ExplainReply reply)
    {
        if (reply.Leader == 0) return null;
        return reply.Replicas.FirstOrDefault(r => r.Node == reply.Leader) is { } replica ? NameOf(replica) : NodeNames.Numbers[reply.Leader];
    }

    private static string NameOf(ExplainReplica replica) => replica.Name.Length > 0 ? replica.Name : NodeNames.Numbers[replica.Node] ?? None;

    /// <summary>Null if the replica cannot say what it has.</summary>
    private static string? Role(ExplainReplica replica) => replica.Role switch
    {
        ReplicaRole.Primary => "primary",
        ReplicaRole.Replica => "replica",
        ReplicaRole.Candidate => "candidate",
        ReplicaRole.Learner => "learner",
        _ => null,
    };

    private static string Hex(ulong number) => number.ToString("x16", CultureInfo.InvariantCulture);

    private static string Number(ulong number) => number.ToString(CultureInfo.InvariantCulture);
}
