using KvStore.Bench.Emulation;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// etcd's Go client holds locks with TTLs of 5 and 15 s, and puts in bulk on the same connection. Each node has a link
/// of 16 Mbit/s with a long queue, which limits the cluster to about 900 puts a second.
/// </summary>
internal static class GoClientScene
{
    public const string Name = "go-client";

    public static async Task RunAsync(Checks checks, EmulatedNetwork network, string directory, CancellationToken stop)
    {
        var program = Path.Combine(directory, "bulk");
        new ProcessRunner("go", ["build", "-o", program, "KvStore.Tests/Qualification/Overload/bulk.go"])
        {
            Variables = { ["GO111MODULE"] = "off", ["GOPATH"] = "/usr/share/gocode" },
        }.Output();
        using var cluster = await OpenCluster.StartAsync(KvdBinary.Path, network);
        await cluster.RestAsync(stop);
        ShapeLinks("add", "tbf rate 16mbit burst 64kb latency 700ms");
        foreach (var node in cluster.Targets.Select(target => target.Node))
        {
            var endpoint = $"--endpoint=http://{node.Address}:{node.EtcdPort}";
            var burst = Run($"a burst at {node.Name}", endpoint, "--writers=6000");
            checks.Check($"{Name}: no put of the burst fails", burst == 6000, $"{burst} were applied");
            Run($"a flood at {node.Name}", endpoint, "--writers=8000", "--duration=15s");
        }

        ShapeLinks("delete", "");
        var moves = await Task.WhenAll(cluster.Targets.Select(
            target => target.Node.MetricsAsync("kvd_leader_transfers_total{reason=\"fitter_peer\"}")));
        checks.Check($"{Name}: the load moves no primary", moves.All(counts => counts is [0]));

        int Run(string load, params string[] arguments)
        {
            var result = new ProcessRunner(program, arguments).Run();
            var isHeld = result.ExitCode == 0 && result.Json.GetProperty("lost_ttls").GetArrayLength() == 0;
            checks.Check($"{Name}: the locks survive {load} ({result.Out.Trim()})", isHeld, $"{result.ExitCode}");
            return result.ExitCode == 0 ? result.Json.GetProperty("applied").GetInt32() : 0;
        }

        void ShapeLinks(string verb, string queue)
        {
            var command = $"tc qdisc {verb} dev {EmulatedNetwork.Interface} root {queue}".Trim().Split(' ');
            foreach (var prefix in Enumerable.Range(0, EmulatedNetwork.ClientHost).Select(network.CommandPrefix))
                SystemTool.Run(prefix[0], [.. prefix[1..], .. command]);
        }
    }
}
