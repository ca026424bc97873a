using System.CommandLine;
using System.Diagnostics;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Bench.Cluster;

/// <summary>`handshakes`: many clients connect to one node of a secured cluster, with TLS and a token.</summary>
internal sealed class HandshakesPart(CommonOptions common) : IClusterPart
{
    /// <summary>A node keeps at most 256 connections of one host in their handshake.</summary>
    private const int AtOnce = 200;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    public string Name => "handshakes";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        int count = arguments.GetValue(common.Quick) ? 200 : 1_000;
        await using var cluster = (KvdCluster)common.Catalog(arguments).Create("kvd", isSecured: true);
        await cluster.StartAsync(cancellation);
        Credentials token = cluster.Credentials!;

        // A process keeps its sessions by the key that it asks for. So a caller that asks for another one each time resumes none, like a new process.
        Credentials Unresumed(int call) => token with { Cluster = new KeyPin((UInt128)call << 64, 1), Older = token };

        await MeasureAsync(cluster, "warm-up", AtOnce, 1, _ => token, cancellation);
        return
        [
            .. await MeasureAsync(cluster, $"{count} full handshakes, {AtOnce} at once", count, AtOnce, Unresumed, cancellation),
            .. await MeasureAsync(cluster, $"{count} resumed handshakes, one at a time", count, 1, _ => token, cancellation),
        ];
    }

    private static async Task<ReportRow[]> MeasureAsync(
        KvdCluster cluster, string name, int count, int atOnce, Func<int, Credentials> credentialsOf, CancellationToken cancellation)
    {
        var connections = new FrameConnection?[count];
        (double serverSeconds, TimeSpan client) = (cluster.Processes.First().CpuSeconds, Environment.CpuUsage.TotalTime);
        var clock = Stopwatch.StartNew();
        try
        {
            var options = new ParallelOptions { MaxDegreeOfParallelism = atOnce, CancellationToken = cancellation };
            await Parallel.ForAsync(0, count, options, async (call, stop) =>
                (connections[call], _) = await Dialler.DialAsync(cluster.Endpoints[0], new Hello(), Patience, stop, credentials: credentialsOf(call)));
            return
            [
                new(name, clock.Elapsed.TotalSeconds, null, null, "s", null),
                new($"{name}: CPU of each on the node", 1_000 * (cluster.Processes.First().CpuSeconds - serverSeconds) / count, null, null, "ms", null),
                new($"{name}: CPU of each in the client", (Environment.CpuUsage.TotalTime - client).TotalMilliseconds / count, null, null, "ms", null),
            ];
        }
        finally
        {
            foreach (FrameConnection? connection in connections)
                connection?.Dispose();
        }
    }
}
