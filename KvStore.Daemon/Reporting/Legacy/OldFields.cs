using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting.Legacy;

/// <summary>JSON fields that commit f1293fbd printed. They stand beside their successors, with the shapes that they had.</summary>
internal static class OldFields
{
    public static readonly Field Version = new("version", Shape.Text, "deprecated: use release");

    public static readonly Fields<string?> NodeVersion = new Fields<string?>()
        .Add(Version.Name, Shape.Text.OrNull(), release => release, Version.Meaning);

    public static readonly Fields<IEnumerable<string>> RingReplicas = new Fields<IEnumerable<string>>()
        .Add("replicas", Shape.Texts, nodes => nodes, "deprecated: use held_by");

    public static readonly Fields<TopologyMember> Member = new Fields<TopologyMember>()
        .Add("state", Shape.OneOf("up", "down", "joining", "leaving", "unknown"), member => StateOf(member),
            "deprecated: use membership and reachable");

    /// <param name="nameOf">Gives the name of a replica's node.</param>
    /// <param name="roleOf">Gives its role, or null if it cannot say what it has.</param>
    /// <param name="log">The fields about its log, which have not changed.</param>
    /// <param name="age">Its expiry and staleness, likewise.</param>
    public static Fields<ExplainReply> ExplainReplicas(
        Func<ExplainReplica, string> nameOf, Func<ExplainReplica, string?> roleOf,
        Fields<ExplainReplica> log, Fields<ExplainReplica> age)
    {
        var fields = new Fields<ExplainReplica>()
            .Add("node", Shape.Text, nameOf, "node name")
            .Add("zone", Shape.Text, replica => replica.Zone, "its failure zone; may be empty")
            .Add("up", Shape.Flag, replica => replica.Reachable, "whether it responded")
            .Add("reason", Shape.Text.OrNull(), replica => replica.Reachable ? null : replica.Reason,
                "why it did not respond")
            .Add("role", Shape.OneOf("primary", "replica", "candidate", "learner", "unknown"),
                replica => roleOf(replica) ?? "unknown", "its Raft role")
            .Include(log, replica => replica)
            .Add("found", Shape.Flag, replica => replica.Found, "whether it has a live record")
            .Include(RecordFields.RevisionFields("its record or tombstone"), replica => replica.Revision)
            .Add("tombstone", Shape.Flag, replica => replica.Tombstone, "whether it has a tombstone for the key")
            .Include(age, replica => replica)
            .Add("detached_writes", Shape.Integer, replica => replica.DetachedWrites,
                "fast writes that it accepted without a primary and has not merged yet");
        return new Fields<ExplainReply>().Add("replicas", fields.List, reply => reply.Replicas, "deprecated: use nodes");
    }

    /// <summary>A vacant place has no running node, so it is down.</summary>
    private static string StateOf(TopologyMember member) => member switch
    {
        { Liveness: Liveness.Down } or { State: MemberState.Vacant } => "down",
        { State: MemberState.Leaving } => "leaving",
        { Liveness: Liveness.Up } => "up",
        _ => "unknown",
    };
}
