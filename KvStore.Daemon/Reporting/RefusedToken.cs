using KvStore.Core.Health;

namespace KvStore.Daemon.Reporting;

/// <summary>What the status and `doctor` say of clients that keep trying a former secret.</summary>
internal static class RefusedToken
{
    public const string Advice =
        "The nodes' logs name their hosts. Stop these clients, or give them a valid connection string.";

    /// <summary>Returns a sentence without the full stop for each token.</summary>
    public static IEnumerable<string> Of(ClusterHealth cluster) => cluster.Members
        .SelectMany(member => member.Status?.RefusedTokens ?? []).Distinct()
        .Select(name =>
            $"Clients with a revoked or replaced secret of the token {name} were refused in the last minute");
}
