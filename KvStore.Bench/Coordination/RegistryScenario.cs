using KvStore.Bench.Reports;
using static System.FormattableString;

namespace KvStore.Bench.Coordination;

/// <summary>Each client is a member of a service, and keeps a registration under one prefix.</summary>
internal sealed class RegistryScenario(ClientGroup clients, int members)
{
    private static readonly TimeSpan DeployStep = TimeSpan.FromSeconds(0.5);

    private readonly string _prefix = clients.NewPrefix();

    private string Name => Invariant($"{members:N0} members");

    public async Task<IReadOnlyList<Cost>> RenewAsync(int periods)
    {
        await using var jobs = new Jobs();
        await RegisterAllAsync(_ => jobs);
        await Task.Delay(CoordinationRun.Settling, clients.Cancellation);
        ServerUsage usage = await ObserveAsync(periods * ICoordinationClient.RenewalPeriod);
        return
        [
            new($"{Name}: CPU of renewals", 100 * usage.Cores, "%"),
            new($"{Name}: disk bytes of renewals", usage.DiskBytes / 1e3, "kB/s"),
        ];
    }

    /// <summary>All members watch each other. At each step, one leaves, and a new one connects and joins.</summary>
    public async Task<IReadOnlyList<Cost>> DeployAsync(int steps)
    {
        var deliveries = new Deliveries(steps, members - steps);
        await using var staying = new Jobs();
        Jobs[] leaving = [.. Enumerable.Range(0, steps).Select(_ => new Jobs(staying.Stop))];
        await RegisterAllAsync(JobsOf);
        await clients.StartEachAsync(members, WatchAsync);

        // Over HTTP, the first renewal beside a watch opens a second connection.
        await Task.Delay(ICoordinationClient.RenewalPeriod, clients.Cancellation);
        Task<ServerUsage> usage = ObserveAsync(steps * DeployStep);
        double[] delays = await Task.WhenAll(Enumerable.Range(0, steps).Select(async step =>
        {
            await Task.Delay(step * DeployStep, clients.Cancellation);
            await leaving[step].DisposeAsync();
            await clients.ReconnectAsync(step);
            return await deliveries.TimeAsync(step, value => JoinAsync(step, value, staying), clients.Cancellation);
        }));
        return
        [
            new($"{Name}: delay in a deploy", Statistics.Median(delays), "ms") { OverEtcd = Goal.AtMost(5) },
            new($"{Name}: CPU in a deploy", 100 * (await usage).Cores, "%"),
        ];

        Jobs JobsOf(int member) => member < steps ? leaving[member] : staying;

        Task WatchAsync(int member) => JobsOf(member).StartAsync(job =>
            clients[member].WatchAsync(_prefix, member < steps ? Deliveries.Ignore : deliveries.NewWatcher(), job));
    }

    private async Task JoinAsync(int member, byte[] value, Jobs jobs)
    {
        await jobs.StartAsync(job => clients[member].RegisterAsync($"{_prefix}new{member}", value, job));
        await jobs.StartAsync(job => clients[member].WatchAsync(_prefix, Deliveries.Ignore, job));
    }

    /// <summary>Renewals that are spread evenly are the worst case, because the fewest share a sync.</summary>
    private async Task RegisterAllAsync(Func<int, Jobs> jobsOf)
    {
        await clients.ResizeAsync(members);

        // A cancelled HTTP watch has closed its connection. A node would refuse some of so many handshakes at a time.
        await clients.StartEachAsync(members, at => clients[at].OpenAsync());
        await Task.WhenAll(Enumerable.Range(0, members).Select(async at =>
        {
            await Task.Delay(ICoordinationClient.RenewalPeriod * at / members, clients.Cancellation);
            await jobsOf(at).StartAsync(job => clients[at].RegisterAsync($"{_prefix}{at}", Deliveries.PlainValue, job));
        }));
    }

    private Task<ServerUsage> ObserveAsync(TimeSpan time) =>
        ServerUsage.ObserveAsync(clients.Target.Cluster, time, clients.Cancellation);
}
