using System.Globalization;
using KvStore.Core.Node.Etcd.Messages;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>
/// etcdctl uses only the first node, which is killed and stopped in turn. KVD_RESTARTS sets the number of its
/// restarts, and KVD_FULL_RESTARTS that of all nodes together.
/// </summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class EtcdRestartTests
{
    private KvdCluster _cluster = null!;

    [SetUp]
    public void Start()
    {
        if (!File.Exists("/usr/bin/etcdctl")) Assert.Ignore("etcd is not installed");
        _cluster = new KvdCluster(ClusterOptions.Etcd with { HasFailover = true });
    }

    [TearDown]
    public void Stop() => _cluster?.Dispose();

    [Test]
    public async Task A_watch_a_keep_alive_a_lock_and_a_campaign_of_etcdctl_survive_restarts()
    {
        var lease = await CallAsync(etcd => etcd.GrantAsync(ttl: 30));
        var first = await CallAsync(etcd => etcd.PutAsync("w", "start", lease));
        await CallAsync(etcd => etcd.PutAsync("lock/holder"));
        await CallAsync(etcd => etcd.PutAsync("boss/holder"));
        using var watch = Etcdctl("watch", "w", $"--rev={first}").Prints("start");
        using var renewals = Etcdctl("lease", "keep-alive", $"{lease:x}").Prints("keepalived");
        using var locker = Etcdctl("lock", "lock", "--ttl=30");
        using var candidate = Etcdctl("elect", "boss", "candidate");
        await Eventually.HoldsAsync(async () => (await KeysAsync()).Count == 5);
        var keys = await KeysAsync();

        var (ofOne, ofAll) = (CountOf("KVD_RESTARTS", usual: 2), CountOf("KVD_FULL_RESTARTS", usual: 1));
        for (var round = 0; round < ofOne + ofAll; round++)
        {
            Restart(_cluster.Nodes[..(round < ofOne ? 1 : 3)], isKilled: round % 2 == 0);
            await CallAsync(etcd => etcd.PutAsync("w", $"round {round}.", lease));
            watch.Prints($"round {round}.");
        }

        var renewed = renewals.Out;
        await Eventually.HoldsAsync(() => renewals.Out != renewed);
        renewals.Out.ShouldNotContain("expired");
        (await KeysAsync()).ShouldBe(keys);
        (locker.Out, candidate.Out).ShouldBe(("", ""));
        await CallAsync(etcd => etcd.SendAsync(Delete("lock/holder")));
        await CallAsync(etcd => etcd.SendAsync(Delete("boss/holder")));
        locker.Prints("lock/");
        candidate.Prints("candidate");
    }

    private static int CountOf(string variable, int usual) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out var n) ? n : usual;

    private static void Restart(List<KvdProcess> nodes, bool isKilled)
    {
        var signal = isKilled ? BackgroundProcess.SigKill : BackgroundProcess.SigTerm;
        nodes.ForEach(node => node.Signal(signal));
        Eventually.Holds(() => !nodes.Exists(node => node.IsRunning));
        nodes.ForEach(node => node.Start());
    }

    private BackgroundProcess Etcdctl(params string[] words) =>
        new(["etcdctl", "--endpoints", _cluster.EtcdUrl(0), .. words]);

    private async Task<List<(string Key, long Created)>> KeysAsync()
    {
        var all = await CallAsync(etcd => etcd.SendAsync(new RangeRequest { Key = Bytes("a"), RangeEnd = Bytes("z") }));
        return [.. all.Kvs.Select(record => (record.Key.ToStringUtf8(), record.CreateRevision))];
    }

    /// <summary>Repeats a call until it succeeds.</summary>
    private async Task<T> CallAsync<T>(Func<EtcdClient, Task<T>> call)
    {
        Task<T> attempt = null!;
        await Eventually.HoldsAsync(async () =>
        {
            using var etcd = _cluster.Etcd();
            return await SucceedsAsync(attempt = call(etcd));
        });
        return await attempt;
    }
}
