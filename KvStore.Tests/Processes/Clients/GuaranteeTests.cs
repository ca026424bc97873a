using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The manual's guarantees through every client and listener (docs/internals/guarantees.md).</summary>
[Slow]
[NonParallelizable] // A node that is short of CPU time for seconds may end a page early.
internal sealed class GuaranteeTests
{
    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Start()
    {
        if (!SystemTool.Exists("python3") || !SystemTool.Exists("node"))
            Assert.Ignore("python3 or node is not installed");
        _cluster = new KvdCluster(ClusterOptions.Etcd with { HasRealSizes = true });
    }

    [OneTimeTearDown]
    public void Stop() => _cluster?.Dispose();

    [TestCase("reads_show_acknowledged_writes")]
    [TestCase("one_write_wins_a_revision")]
    [TestCase("a_batch_is_atomic")]
    [TestCase("a_false_condition_is_an_error")]
    [TestCase("a_lease_takes_its_records_along")]
    [TestCase("a_lock_has_one_holder")]
    [TestCase("no_write_breaks_a_lock")]
    [TestCase("an_eviction_reaches_each_holder")]
    [TestCase("any_value_can_be_read")]
    [TestCase("a_watch_drops_expired_records 1")]
    [TestCase("a_watch_drops_expired_records 10001")]
    public void Everywhere(string check) => Run(check.Split(' '));

    [TestCase("tagged", 998, 10, "live", Description = "the default page has 1,000 records")]
    [TestCase("tagged", 999, 10, "live")]
    [TestCase("plain", 998, 10, "live", Description = "one node has more than its share")]
    [TestCase("tagged", 9_998, 10, "live", Description = "the largest page has 10,000 records")]
    [TestCase("tagged", 9_999, 10, "live")]
    [TestCase("plain", 9_999, 10, "live")]
    [TestCase("tagged", 100, 10_000, "live", Description = "a native page and a poll have 1 MiB")]
    [TestCase("tagged", 110, 10_000, "live")]
    [TestCase("tagged", 515, 10_000, "live", Description = "an HTTP page has 5 MiB")]
    [TestCase("plain", 515, 10_000, "live")]
    [TestCase("tagged", 530, 10_000, "live")]
    [TestCase("plain", 530, 10_000, "live")]
    [TestCase("tagged", 9_900, 1, "deleted", Description = "a native page and a poll look at 10,000 records")]
    [TestCase("tagged", 12_000, 1, "deleted")]
    [TestCase("plain", 12_000, 1, "deleted")]
    public void Batches_stay_whole(string prefix, int keys, int bytes, string state) =>
        Run("batches_stay_whole", prefix, $"{keys}", $"{bytes}", state);

    private void Run(params string[] words) => new ProcessRunner("env",
    [
        $"PYTHONPATH={SourceFiles.Root}/packaging/clients", "PYTHONDONTWRITEBYTECODE=1", $"KVCTL={KvdBinary.Ctl}",
        "timeout", "180", "python3", $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients/guarantees.py",
        string.Join(' ', _cluster.Nodes.Select(node => $"{node.Port},{node.ApiPort},{node.EtcdPort}")), .. words,
    ]).Output();
}
