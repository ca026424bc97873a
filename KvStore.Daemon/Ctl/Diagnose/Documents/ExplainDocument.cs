using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>Which nodes hold a key, and what each of them has.</summary>
internal static class ExplainDocument
{
    public const string Schema = "kvd.explain/1";

    private const string None = "-";

    private static readonly Fields<ExplainVerdict> s_verdict = new Fields<ExplainVerdict>()
        .Add("possible", Shape.Flag, verdict => verdict.Possible, "whether it would succeed now")
        .Add("why", Shape.Text, verdict => verdict.Why, "the reason");

    private static readonly Fields<ExplainReplica> s_log = new Fields<ExplainReplica>()
        .Add("term", Shape.Wide.OrNull(), replica => IfKnown(replica, replica.Term), "its current term")
        .Add("applied_index", Shape.Wide.OrNull(), replica => IfKnown(replica, replica.AppliedIndex),
            "index of its last applied log entry")
        .Add("last_index", Shape.Wide.OrNull(), replica => IfKnown(replica, replica.LastIndex),
            "index of its last log entry")
        .Add("commit_index", Shape.Wide.OrNull(), replica => IfKnown(replica, replica.CommitIndex), "its commit index");

    private static readonly Fields<ExplainReplica> s_age = new Fields<ExplainReplica>()
        .Add("expires_at", Shape.Moment.OrNull(), replica => (long?)replica.ExpiresAtMs,
            "when the record expires; null: never")
        .Add("staleness_ms", Shape.Integer.OrNull(), replica => (long?)replica.StalenessMs,
            "upper bound on its staleness; null if unknown");

    private static readonly Fields<ExplainReplica> s_replica = new Fields<ExplainReplica>()
        .Add("name", Shape.Text, replica => NameOf(replica), "node name")
        .Include(LayoutFields.Zone, replica => replica.Zone)
        .Add("reachable", Shape.Flag, replica => replica.Reachable, "whether it responded")
        .Add("what", Shape.OptionalText, replica => replica.Reason,
            "human-readable problem: a clause that follows the node's name")
        .Add("role", Shape.OneOf("primary", "replica", "candidate", "learner").OrNull(), replica => Role(replica),
            "its Raft role; this and the following fields are null if the replica cannot report its state")
        .Include(s_log, replica => replica)
        .Add("found", Shape.Flag.OrNull(), replica => IfKnown(replica, replica.Found), "whether it has a live record")
        .Include(RecordFields.RevisionFields("its record or tombstone"), replica => replica.Revision)
        .Add("tombstone", Shape.Flag.OrNull(), replica => IfKnown(replica, replica.Tombstone),
            "whether it has a tombstone for the key")
        .Include(s_age, replica => replica)
        .Add("detached_writes", Shape.Integer.OrNull(), replica => IfKnown(replica, replica.DetachedWrites),
            "fast writes that it accepted without a primary and has not merged yet");

    private static readonly Fields<ExplainReply> s_partition = new Fields<ExplainReply>()
        .Add("hash", Shape.Hex, reply => reply.Hash, "XXH3-64 of the key's hash tag")
        .Add("partition", Shape.Integer, reply => reply.Partition, "the partition that holds the key")
        .Add("partitions", Shape.Integer, reply => reply.PartitionCount, "total number of partitions")
        .Add("ring_position", Shape.Hex, reply => reply.RingPosition, "the partition's own position on the ring")
        .Add("primary", Shape.Text.OrNull(), reply => Primary(reply), "the node that leads it")
        .Add("nodes", s_replica.List, reply => reply.Replicas, "the nodes that hold it, in preference order")
        .Add("local_read", s_verdict.Object, reply => reply.LocalRead, "whether a local read would succeed now")
        .Add("quorum_read", s_verdict.Object, reply => reply.QuorumRead, "whether a quorum read would succeed now")
        .Add("strong_write", s_verdict.Object, reply => reply.StrongWrite, "whether a strong write would succeed now")
        .Add("fast_write", s_verdict.Object, reply => reply.FastWrite, "whether a fast write would succeed now");

    private static readonly Fields<(byte[] Key, ExplainReply Reply)> s_fields =
        new Fields<(byte[] Key, ExplainReply Reply)>()
        .Add("key", Shape.Bytes, answer => answer.Key, "the key")
        .Include(s_partition, answer => answer.Reply);

    public static DocumentWriter Json(ReadOnlySpan<byte> key, ExplainReply reply) =>
        s_fields.Json(Schema, (key.ToArray(), reply));

    public static string Text(ReadOnlySpan<byte> key, ExplainReply reply)
    {
        var text = new StringBuilder();
        text.Append($"{KeyText.Display(key)}\n");
        text.Append(
            $"partition {reply.Partition} of {reply.PartitionCount}, hash {reply.Hash:x16}, "
            + $"{(Primary(reply) is { } primary ? $"primary {primary}" : "no primary known")}\n\n");
        var table = new TextTable("REPLICA", "ROLE", "APPLIED", "STALE", "RECORD", "VERSION", "WRITTEN").Right("APPLIED", "STALE");
        foreach (var replica in reply.Replicas) table.Add(Row(replica));
        text.Append(table).Append('\n');
        foreach (var replica in reply.Replicas.Where(r => r.Reason.Length > 0))
            text.Append(HumanText.Wrap($"{NameOf(replica)} {replica.Reason}"));
        text.Append(VerdictText("local read", reply.LocalRead));
        text.Append(VerdictText("quorum read", reply.QuorumRead));
        text.Append(VerdictText("strong write", reply.StrongWrite));
        if (reply.FastWrite.Why.Length > 0) text.Append(VerdictText("fast write", reply.FastWrite));
        return text.ToString();
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "A key's partition, and the state of its replicas.");

    private static T? IfKnown<T>(ExplainReplica replica, T value) where T : struct =>
        Role(replica) is null ? null : value;

    private static string[] Row(ExplainReplica replica)
    {
        if (Role(replica) is not { } role) return [NameOf(replica), .. Enumerable.Repeat(None, 6)];
        return [
            NameOf(replica), role, $"{replica.AppliedIndex}",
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
}
