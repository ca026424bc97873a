using System.Globalization;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>
/// Runs a script for each shipped client. It gets a connection string, a prefix, the numbers of samples and contenders,
/// and the seconds of contention. It prints the median milliseconds of a put, of taking a free lock, and from a put
/// until a watcher has it, and then the number of handoffs.
/// </summary>
internal sealed class ShippedClientScenario(ClientGroup clients, int samples, int contenders, int seconds)
{
    public async Task<IReadOnlyList<Cost>> MeasureAsync() =>
        [.. await RunAsync("Python", "python3", "measure.py"), .. await RunAsync("Node", "node", "measure.mjs")];

    private async Task<Cost[]> RunAsync(string language, string program, string script)
    {
        string path = Path.Combine(AppContext.BaseDirectory, "Coordination/Scripts", script);
        string connection = ((KvdCluster)clients.Target.Cluster).ConnectionString;
        string[] arguments = [path, connection, clients.NewPrefix(), $"{samples}", $"{contenders}", $"{seconds}"];
        CommandRun run = await CommandRun.RunAsync(program, arguments, clients.Cancellation);
        if (run.ExitCode != 0)
            throw new LoadFailedException($"{script} ended with {run.ExitCode}: {run.Errors}");
        double[] figures = [.. run.Output.Split(' ').Select(word => double.Parse(word, CultureInfo.InvariantCulture))];
        return
        [
            new($"{language}: a put", figures[0], "ms"),
            new($"{language}: a free lock", figures[1] / figures[0], "puts") { Goal = Goal.AtMost(4) },
            new($"{language}: delay of a change for one watcher", figures[2], "ms"),
            new($"{language}: handoffs of {contenders} contenders", figures[3] / seconds, "/s"),
        ];
    }
}
