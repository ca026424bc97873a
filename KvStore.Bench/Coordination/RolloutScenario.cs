using System.Diagnostics;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Coordination;

/// <summary>Rolls a change out to real processes of `kvctl exec --rolling`, whose trial is short.</summary>
internal static class RolloutScenario
{
    private const string Prefix = "{rollout}/env/", Turn = "{rollout}/turn";
    private const int TrialMs = 100, Rounds = 3;

    public static async Task<IReadOnlyList<Cost>> MeasureAsync(
        KvdCluster cluster, int instances, CancellationToken cancellation)
    {
        await using KvClient client = await cluster.ConnectAsync(cancellation);
        await client.PutAsync($"{Prefix}ROUND", "first", cancellation: cancellation);
        var services = new List<ServerProcess>();
        try
        {
            (string kvctl, string[] exec) = cluster.CommandLine(
                "exec", "--env", Prefix, "--restart-on-change", "--rolling", Turn, "--trial", $"{TrialMs}ms",
                "--check", "true", "--", "sleep", "infinity");
            for (int number = 0; number < instances; number++)
                services.Add(
                    ServerProcess.Start($"instance{number}", kvctl, exec, $"{cluster.DataPath}/instance{number}.log"));
            await ConfirmAsync(cluster, instances, cancellation);
            var rounds = new List<(double CpuMs, double Ms)>();
            for (int round = 0; round < Rounds; round++)
            {
                rounds.Add(await RollAsync(cluster, client, instances, $"{round}", cancellation));
                await ConfirmAsync(cluster, instances, cancellation);
            }

            return
            [
                new("CPU time of the nodes for a turn", Median(round => round.CpuMs), "ms"),
                new("time of a turn beyond its trial", Median(round => round.Ms), "ms"),
            ];

            double Median(Func<(double CpuMs, double Ms), double> figure) =>
                rounds.Select(figure).Order().ElementAt(Rounds / 2);
        }
        finally
        {
            foreach (ServerProcess service in services)
                await service.DisposeAsync();
        }
    }

    /// <summary>
    /// It counts the turns with one watch, because a wait for the services would cost the nodes more.
    /// </summary>
    private static async Task<(double CpuMs, double Ms)> RollAsync(
        KvdCluster cluster, KvClient client, int instances, string value, CancellationToken cancellation)
    {
        await using IAsyncEnumerator<WatchUpdate> updates =
            client.WatchAsync(Turn, new WatchOptions { IsKey = true }, cancellation).GetAsyncEnumerator(cancellation);
        await updates.MoveNextAsync();
        (double cpuBefore, var clock) = (cluster.CpuSeconds, Stopwatch.StartNew());
        await client.PutAsync($"{Prefix}ROUND", value, cancellation: cancellation);
        for (int ended = 0; ended < instances && await updates.MoveNextAsync();)
            ended += updates.Current.Events.Count(static change => change.Kind == WatchEventKind.Delete);
        return (1_000 * (cluster.CpuSeconds - cpuBefore) / instances,
            (clock.Elapsed.TotalMilliseconds / instances) - TrialMs);
    }

    private static async Task ConfirmAsync(KvdCluster cluster, int instances, CancellationToken cancellation)
    {
        (string kvctl, string[] words) = cluster.CommandLine(
            "services", Prefix, "--min", $"{instances}", "--wait", "1m");
        CommandRun run = await CommandRun.RunAsync(kvctl, words, cancellation);
        if (run.ExitCode != 0)
            throw new LoadFailedException($"the rollout is not confirmed: {run.Output}{run.Errors}");
    }
}
