using System.Globalization;
using KvStore.Tests.Processes;
using KvStore.Tests.Qualification.Clients;

namespace KvStore.Tests.Qualification.Years;

/// <summary>Checks the features that depend on time, and that the records of all earlier inspections exist.</summary>
internal sealed class Inspection(Checks checks, KvdCluster cluster, MovedClocks clocks)
{
    private const int NotFound = 3;

    private readonly string _backups = Directory.CreateDirectory(cluster.PathOf("backups")).FullName;
    private int _count;

    /// <summary>Checks that the cluster and its clients recover from a jump or a restart.</summary>
    /// <exception cref="InvalidOperationException">They do not, so all further checks would fail.</exception>
    public void AwaitRecovery(string when, LongLivedClients clients)
    {
        if (!Succeeds($"{when}: the cluster is healthy", "cluster", "status")
            || !clients.Check(checks, when, afterOutage: true))
            throw new InvalidOperationException($"no recovery {when}");
    }

    public void Run(string when, LongLivedClients clients)
    {
        AwaitRecovery(when, clients);
        var value = $"inspection-{++_count}";
        cluster.With($"kept/{_count}", value).With("config/setting", value).With("manual", value);

        // This takes seconds, so the time in its middle is clearly between the two writes of each key.
        var written = clocks.Now;
        CheckExpiry(when);
        var between = (written + ((clocks.Now - written) / 2))
            .ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
        foreach (var key in (string[])["config/setting", "manual"])
        {
            var rollback = cluster.With(key, "mistake").Operate("rollback", "--prefix", key, "--to", between, "--yes");
            checks.Check(
                $"{when}: a rollback restores {key}", OutputOf("get", key, "--quorum") == value, $"{rollback}");
        }

        var kept = Lines(OutputOf("export", "kept/"));
        var isWhole = Enumerable.Range(1, _count)
            .All(number => kept.Any(line => line.Contains($"\"inspection-{number}\"")));
        checks.Check($"{when}: all earlier records exist", isWhole, string.Join('\n', kept));
        Succeeds($"{when}: an incremental backup is saved", "snapshot", "save", "--incremental", _backups);
        var saved = cluster.Operate("snapshot", "export", _backups, "kept/");
        checks.Check($"{when}: the backup has those records", Lines(saved.Out).SequenceEqual(kept), $"{saved}");
        Succeeds($"{when}: a scrub succeeds", "repair");
    }

    private static string[] Lines(string text) => [.. text.Trim().Split('\n').Order(StringComparer.Ordinal)];

    private void CheckExpiry(string when)
    {
        var end = clocks.Now.AddSeconds(4);
        OutputOf("put", "brief", "x", "--ttl", "5s");
        checks.Await(
            $"{when}: a record expires", () => cluster.Operate("get", "brief", "--quorum"),
            get => get.ExitCode == NotFound);
        checks.Check($"{when}: it does not expire early", clocks.Now > end);
    }

    private string OutputOf(params string[] words) => cluster.DoneEventually(words).Out.Trim();

    private bool Succeeds(string claim, params string[] words) =>
        checks.Await(claim, () => cluster.Operate(words), result => result.ExitCode == 0);
}
