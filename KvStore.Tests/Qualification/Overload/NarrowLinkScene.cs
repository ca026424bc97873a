using System.Security.Cryptography;
using KvStore.Bench.Emulation;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>One client of idle nodes has as many puts in flight as its link of 10 Mbit/s carries in 1.2 s.</summary>
internal static class NarrowLinkScene
{
    public const string Name = "narrow-link";

    private const int Puts = 6000;
    private const int InFlight = 700;

    public static async Task RunAsync(Checks checks, EmulatedNetwork network, CancellationToken stop)
    {
        using var cluster = await OpenCluster.StartAsync(KvdBinary.Path, network);
        await cluster.RestAsync(stop);
        using var writer = await WriterGroup.ConnectAsync("native", cluster.Targets);
        var value = RandomNumberGenerator.GetBytes(2000);
        var device = $"dev {EmulatedNetwork.Interface} root";
        SystemTool.Run("tc", $"qdisc add {device} tbf rate 10mbit burst 16kb latency 50ms".Split(' '));
        var load = PutLoad.ClosedLoopAsync(Puts, InFlight, n => writer.PutAsync($"{n}", value), stop);
        var status = Eventually.Holds(cluster.Status, now => now.ExitCode != 0 || load.IsCompleted);
        var puts = await load;
        SystemTool.Run("tc", $"qdisc delete {device}".Split(' '));
        checks.Check($"{Name}: no put fails ({Puts / puts.Seconds:F0} a second)", puts.Failures == 0, puts.Tally);
        checks.Check($"{Name}: the cluster stays healthy", status.ExitCode == 0, $"{status}");
    }
}
