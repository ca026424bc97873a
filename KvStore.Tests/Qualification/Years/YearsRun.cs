using KvStore.Tests.Processes;
using KvStore.Tests.Qualification.Clients;
using Shouldly;

namespace KvStore.Tests.Qualification.Years;

/// <summary>The life of the cluster of <see cref="YearsPart"/>.</summary>
internal sealed class YearsRun(Checks checks, KvdCluster cluster, MovedClocks clocks)
{
    private static readonly TimeSpan s_year = TimeSpan.FromDays(365.25);
    private static readonly DateTimeOffset s_year2038 = DateTimeOffset.FromUnixTimeSeconds(1L << 31);

    /// <summary>A jump ends so long before a limit, for the elections and the lost leases that it causes.</summary>
    private static readonly TimeSpan s_recovery = TimeSpan.FromSeconds(45);

    /// <summary>Nothing may change for so long before and after a limit. Each lease is renewed in that time.</summary>
    private static readonly TimeSpan s_observed = TimeSpan.FromSeconds(6);

    private readonly Inspection _inspection = new(checks, cluster, clocks);

    public async Task RunAsync()
    {
        cluster.Done("history", "enable", "config/");
        var space = new DeadSpace(checks, cluster, clocks);
        using (var clients = StartClients(cluster.OutputOf("token", "create", ClientAccess.Token, "--all-keys")))
        {
            _inspection.Run("at the start", clients);
            await CrossAsync("2^31 ms of uptime", clocks.UntilUptime(1u << 31), clients);
            await CrossAsync("2^32 ms of uptime", clocks.UntilUptime(0), clients);
            CheckTokenExpiry();
            await foreach (var month in clocks.StepAsync(s_year / 12, 12))
                cluster.DoneEventually("put", $"month/{month}", "x", "--ttl", "1h");
            if (clocks.Now + s_recovery < s_year2038)
                await CrossAsync("the limit of 2038", s_year2038 - clocks.Now, clients);
            while (clocks.Age < 11 * s_year) clocks.Jump(s_year);
            _inspection.AwaitRecovery("after eleven years", clients);
            await CheckReplicasAsync();

            foreach (var node in cluster.Nodes) node.Stop().ShouldBe(0);
            cluster.Start();
            _inspection.Run("after a restart", clients);
        }

        await space.FillAsync();
        using var renewed = StartClients(RotateKey());
        _inspection.AwaitRecovery("after a key rotation", renewed);
        var freed = await space.FreeAsync();
        _inspection.Run("at the end", renewed);
        await CheckReplicasAsync();
        checks.Summary = $"{clocks.Age / s_year:F1} years, until {clocks.Now:yyyy-MM-dd}; {freed}";
    }

    private LongLivedClients StartClients(string connection) => new(cluster, new ClientAccess(cluster, connection));

    private async Task CrossAsync(string limit, TimeSpan distance, LongLivedClients clients)
    {
        var crossing = clocks.Now + distance;
        if (distance > s_recovery) clocks.Jump(distance - s_recovery);
        _inspection.AwaitRecovery($"before {limit}", clients);
        Eventually.Holds(() => clocks.Now > crossing - s_observed);
        var before = await StateAsync(clients);
        checks.Check($"the observation begins before {limit}", clocks.Now < crossing);

        var writes = new List<ProcessResult>();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        do writes.Add(clients.Access.Run(KvdBinary.Ctl, "add", "count"));
        while (await timer.WaitForNextTickAsync() && clocks.Now < crossing + s_observed);
        var failed = writes.Find(write => write.ExitCode != 0);
        checks.Check($"across {limit}: all {writes.Count} writes succeed", failed is null, $"{failed}");
        var after = await StateAsync(clients);
        checks.Check(
            $"across {limit}: no election, and no client notices", before == after, $"{before}\nand then\n{after}");
        _inspection.Run($"after {limit}", clients);
    }

    private async Task<string> StateAsync(LongLivedClients clients) => string.Join('\n', clients.Processes
        .Select(client => $"{client.Key}: {client.Value.Status()} {client.Value.Error}")
        .Append($"{await SumAsync("kvd_elections_total")} elections"));

    /// <summary>A scrub also succeeds if it has repaired a replica.</summary>
    private async Task CheckReplicasAsync() => checks.Check(
        "the scrubs have found no difference and no corruption",
        await SumAsync("kvd_different_replicas_total") + await SumAsync("kvd_corruptions_total") == 0);

    private async Task<double> SumAsync(string metric) =>
        (await Task.WhenAll(cluster.Nodes.Select(node => node.MetricAsync(metric)))).Sum();

    private void CheckTokenExpiry()
    {
        const string name = "quarterly";
        const int warning = 1, refused = 7;
        var token = cluster.OutputOf("token", "create", name, "--expires", "90d", "--all-keys");
        clocks.Jump(TimeSpan.FromDays(70));
        checks.Await("day 70 of a token's 90: check does not warn", UseAndCheck, check => check.ExitCode == 0);
        clocks.Jump(TimeSpan.FromDays(10));
        checks.Await(
            "day 80: check announces the expiry", UseAndCheck,
            check => check.ExitCode == warning && check.Out.Contains(name));
        clocks.Jump(TimeSpan.FromDays(11));
        checks.Await(
            "day 91: the token is refused", () => Kvctl.Run(token, "put", name, "x"), put => put.ExitCode == refused);
        token = cluster.DoneEventually("token", "rotate", name, "--expires", "90d").Out.Trim();
        checks.Await("a rotation renews it, and ends the warning", UseAndCheck, check => check.ExitCode == 0);
        cluster.Done("token", "revoke", name);

        ProcessResult UseAndCheck()
        {
            KvdCluster.Retry(() => token, "put", name, "x");
            return cluster.Operate("check");
        }
    }

    /// <summary>Returns the clients' new connection string.</summary>
    private string RotateKey()
    {
        cluster.DoneEventually("cluster", "status");
        cluster.Done("cluster", "rotate-key");
        var connection = cluster.OutputOf("token", "rotate", ClientAccess.Token);
        cluster.Done("cluster", "rotate-key", "--finish");
        return connection;
    }
}
