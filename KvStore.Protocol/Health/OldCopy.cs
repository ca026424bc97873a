using System.ComponentModel;

namespace KvStore.Protocol.Health;

/// <summary>What status, logs and kvctl say about a node that runs on a copy of its data directory.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class OldCopy
{
    /// <summary>The remedy for <see cref="Rollback"/>, as sentences.</summary>
    public const string Acknowledge = "Follow 'Diverged logs' in docs/operations.md. Then 'sudo kvctl cluster acknowledge' ends the report of the old copy.";

    /// <summary>A clause about members that took part in the cluster on old copies.</summary>
    public static string Rollback(IEnumerable<string> names) =>
        $"{Spoken.And(names)} ran on an old copy of the data directory, so acknowledged writes may be missing";

    /// <summary>The remedy for a node that waits on a cloned directory, as sentences.</summary>
    /// <param name="reason">What it waits for, without the full stop.</param>
    public static string Admit(string reason) =>
        $"The clone may be old, so the node votes only when all other nodes have checked it: {reason}. Start the nodes that are down. "
        + "If that is not possible, and the clone is the node's newest state, type 'sudo kvctl node admit' on its host.";
}
