using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The clients for Python and Node on a healthy cluster, with faults in their process or on their way.</summary>
[Slow]
[NonParallelizable] // The scenarios assert that locks with a TTL of seconds stay held.
internal sealed class ClientFaultTests
{
    /// <summary>Only Debian's Python has Debian's modules.</summary>
    private const string Python = "/usr/bin/python3";

    private readonly string _ca = Path.GetTempFileName();
    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Start()
    {
        if (!File.Exists(Python) || !SystemTool.Exists("node")) Assert.Ignore("python3 or node is not installed");
        _cluster = new KvdCluster(ClusterOptions.Api);
        File.WriteAllText(_ca, _cluster.OutputOf("cluster", "ca"));
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _cluster?.Dispose();
        File.Delete(_ca);
    }

    [Test]
    public void No_page_of_a_proxy_gives_a_false_result_or_a_second_holder([Values("Blocking", "Asyncio", "Node")] string client) =>
        Run(Python, "pages.py", client);

    [Test]
    public void Python_copes_with(
        [Values("slow_lookups", "untrusted_certificate", "slow_connections", "blocked_loop", "fork", "suspend", "cancellation", "no_poll")] string fault) =>
        Run(Python, "faults.py", fault);

    [Test]
    public void Python_copes_with_a_late_patch_of_gevent()
    {
        if (!Directory.Exists("/usr/lib/python3/dist-packages/gevent")) Assert.Ignore("python3-gevent is not installed");
        Run(Python, "faults.py", "gevent");
    }

    [Test]
    public void Node_copes_with(
        [Values("slowLookups", "untrustedCertificate", "firewall", "blockedLoop", "suspend", "cancellation")] string fault) =>
        Run("node", "faults.mjs", fault);

    private void Run(string language, string file, string scenario) => new ProcessRunner("env",
    [
        $"PYTHONPATH={SourceFiles.Root}/packaging/clients", "PYTHONDONTWRITEBYTECODE=1", "timeout", "180",
        language, $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients/{file}", scenario, $"{_cluster.ApiPorts[0]}", _ca,
    ]).Output();
}
