using System.Text;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Bench.Coordination;

/// <summary>What idle services cost the nodes with reports. The limit is the cost of their watches alone.</summary>
internal sealed class ServiceReportScenario(KvdCluster cluster, int services, CancellationToken cancellation)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(ServiceReport.IntervalMs);

    public async Task<IReadOnlyList<ReportRow>> MeasureAsync(int rounds)
    {
        ServerUsage idle = await ObserveAsync();
        List<ServerUsage> watching = [], reporting = [];
        for (int round = 0; round < rounds; round++)
        {
            watching.Add(await ObserveServicesAsync(round, reports: false));
            reporting.Add(await ObserveServicesAsync(round, reports: true));
        }
        string name = FormattableString.Invariant($"{services:N0} reporting services, {cluster.Size} nodes");
        return
        [
            Row("CPU time", static usage => 100 * usage.Cores, "% of a core", Goal.AtMost(2)),
            Row("CPU time above idle", usage => 100 * (usage.Cores - idle.Cores), "% of a core", Goal.AtMost(2)),
            Row("WAL writes", static usage => usage.WalBytes, "B/s", null),
            Row("disk writes", static usage => usage.DiskBytes, "B/s", null),
        ];

        ReportRow Row(string what, Func<ServerUsage, double> figure, string unit, Goal? goal) => new(
            $"{name}: {what}", reporting.Select(figure).Order().ElementAt(rounds / 2), null,
            watching.Select(figure).Order().ElementAt(rounds / 2), unit, goal);
    }

    private async Task<ServerUsage> ObserveServicesAsync(int round, bool reports)
    {
        await using var jobs = new Jobs(cancellation);

        // Real services do not start together, so their reports do not either.
        await LoadGenerator.FillAsync(services, 10, async (_, number) =>
        {
            await jobs.StartAsync(job => RunServiceAsync($"{{{round}.{number % 100}}}/env/", reports, job));
            await Task.Delay(10 * Interval / services, cancellation);
        }, cancellation);
        ServerUsage usage = await ObserveAsync();
        await using KvClient client = await cluster.ConnectAsync(cancellation);
        ServicesReply reply = await client.ServicesAsync(Encoding.UTF8.GetBytes($"{{{round}."), cancellation);
        int known = reply.Reports.Count(static received => received.IsRecent(0));
        return known == (reports ? services : 0) ? usage : throw new LoadFailedException($"the nodes know {known} services");
    }

    private async Task<ServerUsage> ObserveAsync()
    {
        await Task.Delay(Interval, cancellation);
        return await ServerUsage.ObserveAsync(cluster, 3 * Interval, cancellation);
    }

    /// <summary>As in kvctl, the reporter has a client of its own.</summary>
    private async Task RunServiceAsync(string prefix, bool reports, Job job)
    {
        var source = new ServiceSource(Encoding.UTF8.GetBytes(prefix));
        ServiceReporter? reporter = reports ? new ServiceReporter(cluster.ConnectAsync, "shop", [source]) : null;
        await using KvClient client = await cluster.ConnectAsync(cancellation);
        try
        {
            await foreach (WatchUpdate update in client.WatchAsync(prefix, null, job.Stop))
            {
                reporter?.Report(new(ServiceState.Current, [RecordDigest.Of(update.Records.Values)]));
                job.OnReady();
            }
        }
        finally
        {
            if (reporter is not null)
                await reporter.EndAsync(ServiceState.Stopped);
        }
    }
}
