namespace KvStore.Core.Health;

/// <summary>The messages about a node that runs on a cloned or restored data directory.</summary>
internal static class OldCopy
{
    /// <summary>The remedy for <see cref="Rollback"/>, as sentences.</summary>
    public const string Acknowledge = "Follow docs/runbooks/old-copy.md#diverged-logs. Then clear this report with 'sudo kvctl cluster acknowledge'.";

    /// <summary>A clause about members that took part in the cluster on old copies.</summary>
    public static string Rollback(IEnumerable<string> names) =>
        $"{Spoken.And(names)} ran on an old copy of the data directory, so acknowledged writes may be missing";

    /// <summary>The remedy for a node that waits on a cloned directory, as sentences.</summary>
    /// <param name="reason">What it waits for, without the full stop.</param>
    public static string Admit(string reason) =>
        $"The clone may be old, so the node votes only when all other nodes have checked it: {reason}. Start the nodes that are down. "
        + "If that is not possible, and the clone is the node's newest state, run 'sudo kvctl node admit' on its host.";
}
