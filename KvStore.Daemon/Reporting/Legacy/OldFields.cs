using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting.Legacy;

/// <summary>JSON fields that commit f1293fbd printed. They stand beside their successors, with the shapes that they had.</summary>
internal static class OldFields
{
    public static readonly Field Version = new("version", Shape.Text, "deprecated: use release");

    public static readonly Field NodeVersion = Version with { Shape = Shape.Text.OrNull() };

    public static readonly Field RingReplicas = new("replicas", Shape.List(Shape.Text), "deprecated: use held_by");

    public static readonly Field MemberState =
        new("state", Shape.OneOf("up", "down", "joining", "leaving", "unknown"), "deprecated: use membership and reachable");

    public static readonly Field ExplainReplicas = new("replicas", Shape.List(Shape.Object(
    [
        new("node", Shape.Text, "node name"),
        new("zone", Shape.Text, "its failure zone; may be empty"),
        new("up", Shape.Flag, "whether it responded"),
        new("reason", Shape.Text.OrNull(), "why it did not respond"),
        new("role", Shape.OneOf("primary", "replica", "candidate", "learner", "unknown"), "its Raft role"),
        new("term", Shape.Wide.OrNull(), "its current term"),
        new("applied_index", Shape.Wide.OrNull(), "index of its last applied log entry"),
        new("last_index", Shape.Wide.OrNull(), "index of its last log entry"),
        new("commit_index", Shape.Wide.OrNull(), "its commit index"),
        new("found", Shape.Flag, "whether it has a live record"),
        .. RecordFields.RevisionFields("its record or tombstone"),
        new("tombstone", Shape.Flag, "whether it has a tombstone for the key"),
        new("expires_at", Shape.Moment.OrNull(), "when the record expires; null: never"),
        new("staleness_ms", Shape.Integer.OrNull(), "upper bound on its staleness; null if there is none"),
        new("detached_writes", Shape.Integer, "fast writes that it accepted without a primary and has not merged yet"),
    ])), "deprecated: use nodes");

    public static DocumentWriter OldVersion(this DocumentWriter document, string? release) => document.Text(Version.Name, release);

    public static DocumentWriter OldRingReplicas(this DocumentWriter document, IEnumerable<string> nodes) => document.Texts(RingReplicas.Name, nodes);

    /// <summary>A vacant place has no running node, so it is down.</summary>
    public static DocumentWriter OldMemberState(this DocumentWriter document, TopologyMember member) => document.Text(MemberState.Name, member switch
    {
        { Liveness: Liveness.Down } or { State: Protocol.Messages.MemberState.Vacant } => "down",
        { State: Protocol.Messages.MemberState.Leaving } => "leaving",
        { Liveness: Liveness.Up } => "up",
        _ => "unknown",
    });

    /// <param name="nameOf">Gives the name of a replica's node.</param>
    /// <param name="roleOf">Gives its role, or null if it cannot say what it has.</param>
    public static DocumentWriter OldExplainReplicas(
        this DocumentWriter document, ExplainReply reply, Func<ExplainReplica, string> nameOf, Func<ExplainReplica, string?> roleOf) =>
        document.List(ExplainReplicas.Name, reply.Replicas, (item, replica) =>
        {
            var role = roleOf(replica);
            item.Text("node", nameOf(replica))
                .Text("zone", replica.Zone)
                .Flag("up", replica.Reachable)
                .Text("reason", replica.Reachable ? null : replica.Reason)
                .Text("role", role ?? "unknown")
                .Wide("term", role is null ? null : replica.Term)
                .Wide("applied_index", role is null ? null : replica.AppliedIndex)
                .Wide("last_index", role is null ? null : replica.LastIndex)
                .Wide("commit_index", role is null ? null : replica.CommitIndex)
                .Flag("found", replica.Found)
                .Revision(replica.Revision)
                .Flag("tombstone", replica.Tombstone)
                .Moment("expires_at", (long?)replica.ExpiresAtMs)
                .Number("staleness_ms", (long?)replica.StalenessMs)
                .Number("detached_writes", replica.DetachedWrites);
        });
}
