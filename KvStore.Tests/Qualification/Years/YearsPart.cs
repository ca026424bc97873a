using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Years;

/// <summary>Ages running nodes and clients by eleven years. They cross each limit of 32 bits in real time.</summary>
internal sealed class YearsPart : IPart
{
    public TimeSpan TimeLimit => TimeSpan.FromMinutes(25);

    public async Task RunAsync(Checks checks, string directory, CancellationToken stop)
    {
        var clocks = new MovedClocks(directory);
        using var cluster = new KvdCluster(ClusterOptions.Production);
        await new YearsRun(checks, cluster.Start(), clocks).RunAsync().WaitAsync(stop);
    }
}
