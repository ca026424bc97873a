using System.Globalization;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Hosting;
using KvStore.Protocol.Client;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

[TestFixture]
[NonParallelizable]
internal sealed class FewDescriptorsTests
{
    private const int OpenFiles = 7;
    private const int Left = 40;
    private const int Writes = 12;
    private const int MaxAttempts = 20;

    private static readonly Dictionary<string, string> SmallLog = new()
    {
        ["KVD_STORAGE__MEMTABLE"] = "1MiB",
        ["KVD_STORAGE__WAL_SEGMENT"] = "1MiB",
        ["KVD_STORAGE__WAL_RETENTION"] = "2MiB",
    };

    /// <summary>Clients want more descriptors than there are. Without one for its next WAL segment, the node would have to stop.</summary>
    [Test]
    public async Task A_node_whose_descriptors_run_out_keeps_writing()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Variables = SmallLog });
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(node => node.Endpoint)] });
        await PutAsync(cluster, client, 0);
        var node = cluster.Nodes[0];
        var before = Limit(node, HighestDescriptor(node) + 1 + Left);
        var crowd = await CrowdAsync(node);
        for (var i = 1; i <= Writes; i++) await PutAsync(cluster, client, i);
        Limit(node, before);
        crowd.ForEach(connection => connection.Dispose());
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", $"key{Writes}", "--nearest").ExitCode, code => code == 0);
        node.Log.ShouldContain("accept on ");
    }

    /// <summary>The descriptors that are reserved for writers do not help if the limit is lowered, or if the host has none left.</summary>
    [Test]
    public async Task A_node_without_any_descriptor_waits_and_then_catches_up()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Variables = SmallLog });
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(node => node.Endpoint)] });

        // A build that is not native opens the libraries of a code path when it first runs.
        for (var i = 1; i <= Writes; i++) await PutAsync(cluster, client, i);
        var node = cluster.Nodes[0];
        var before = Limit(node, 3);
        for (var i = Writes + 1; i <= 2 * Writes; i++) await PutAsync(cluster, client, i);
        Eventually.Holds(() => node.Log, log => log.Contains("writes wait for a free file descriptor", StringComparison.Ordinal));
        Limit(node, before);
        Eventually.Holds(() => Kvctl.Run(node.Endpoint, "get", $"key{2 * Writes}", "--nearest").ExitCode, code => code == 0);
        node.IsRunning.ShouldBeTrue(node.Log);
    }

    [Test]
    public void The_log_keeps_no_more_segments_than_it_may_open()
    {
        var limit = (long)Math.Min(OpenFileLimit.Raise(), int.MaxValue);
        var wanted = new NodeOptions { WalSegmentBytes = 1 << 20, WalRetentionBytes = limit << 20 };
        DescriptorLimit.FitRetention(wanted, NullLogger.Instance).WalRetentionBytes.ShouldBe((limit / 8) << 20);
        DescriptorLimit.FitRetention(NodeOptions.Default, NullLogger.Instance).ShouldBe(NodeOptions.Default);
    }

    /// <summary>Retries, because a write may miss its deadline on a busy machine. No node may stop.</summary>
    private static async Task PutAsync(KvdCluster cluster, KvClient client, int number)
    {
        var value = new byte[200_000];
        new Random(number).NextBytes(value);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await client.PutAsync(Encoding.UTF8.GetBytes($"key{number}"), value, WriteOptions.Strong);
                return;
            }
            catch (KvException failure) when (attempt < MaxAttempts && cluster.Nodes.All(each => each.IsRunning))
            {
                await TestContext.Out.WriteLineAsync($"write {number}: {failure.Message}");
            }
        }
    }

    /// <summary>Connects as many clients as the node accepts.</summary>
    private static async Task<List<RawConnection>> CrowdAsync(KvdProcess node)
    {
        var crowd = new List<RawConnection>();
        try
        {
            while (true) crowd.Add(await RawConnection.HandshakeAsync(node).WaitAsync(TimeSpan.FromSeconds(5)));
        }
        catch (Exception e) when (e is SocketException or InvalidOperationException or TimeoutException)
        {
            // The node accepts no more.
        }

        return crowd;
    }

    private static ulong HighestDescriptor(KvdProcess node) =>
        Directory.EnumerateFileSystemEntries($"/proc/{node.Id}/fd").Max(path => ulong.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture));

    /// <summary>Sets the node's limit of open files, and returns the previous one.</summary>
    private static ulong Limit(KvdProcess node, ulong openFiles)
    {
        prlimit(node.Id, OpenFiles, IntPtr.Zero, out var before).ShouldBe(0);
        prlimit(node.Id, OpenFiles, before with { Soft = openFiles }, IntPtr.Zero).ShouldBe(0);
        return before.Soft;
    }

    [DllImport("libc", SetLastError = true)]
    private static extern int prlimit(int pid, int resource, IntPtr limits, out Limits before);

    [DllImport("libc", SetLastError = true)]
    private static extern int prlimit(int pid, int resource, in Limits limits, IntPtr before);

    [StructLayout(LayoutKind.Sequential)]
    private record struct Limits(ulong Soft, ulong Hard);
}
