using System.Diagnostics;
using System.Text;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Systemd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

/// <summary>Runs the manual's HTTP examples against a secured cluster, with verification on. Only the addresses differ.</summary>
[TestFixture]
[Slow]
internal sealed class HttpHowToTests
{
    private readonly HowTo _page = new("use-the-http-api.md");
    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
    private ApiCluster _cluster = null!;

    [OneTimeSetUp]
    public void StartCluster()
    {
        _cluster = new ApiCluster(isSecured: true);
        Operate("put", "shop/1", "book");
        Run(_page["setup.sh"]);
    }

    [OneTimeTearDown]
    public void StopCluster()
    {
        _cluster?.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [TestCase("curl", "example.sh", "sh -e example.sh", "welcome")]
    [TestCase("python3", "example.py", "python3 -u example.py", "hello again")]
    [TestCase("node", "example.mjs", "NODE_EXTRA_CA_CERTS=ca.pem node example.mjs", "hello again")]
    public void An_example_writes_reads_scans_and_sees_a_change(string tool, string file, string command, string replaced)
    {
        Require(tool);
        File.WriteAllText(Path.Combine(_directory, file), Localized(_page[file]));
        Run(command, onScan: () =>
        {
            Operate("get", "shop/motd", "--quorum").Out.Trim().ShouldBe(replaced);
            Operate("put", "shop/news", $"for {tool}");
        }).ShouldContain($"for {tool}");
    }

    [Test]
    public void Curl_holds_a_lock()
    {
        Require("curl");
        var output = Run(_page["example.sh"].Split("\n\n")[0] + "\n" + _page["lock.sh"]);
        output.ShouldMatch(@"step 3, with the fencing token \d+\n");
        Kvctl.Run(_cluster.Nodes[0].LocalSocket, "get", "shop/report", "--quorum").ExitCode.ShouldNotBe(0, "the lock was released");
    }

    [Test]
    public void The_CA_of_each_node_verifies_the_next_under_strict_checks()
    {
        Require("python3");
        foreach (var (node, port) in _cluster.Nodes.Zip([.. _cluster.Ports[1..], _cluster.Ports[0]]))
        {
            File.WriteAllText(Path.Combine(_directory, "own.pem"), Kvctl.Run(node.LocalSocket, "cluster", "ca", "--json").Json.GetProperty("pem").GetString());
            Run($"""
                python3 -c 'import socket, ssl
                tls = ssl.create_default_context(cafile="own.pem")
                tls.verify_flags |= ssl.VERIFY_X509_STRICT
                print(tls.wrap_socket(socket.create_connection(("127.0.0.1", {port})), server_hostname="n2").version())'
                """).ShouldBe("TLSv1.3\n");
        }
    }

    [Test]
    public void Prometheus_scrapes_all_nodes_with_TLS_and_a_token()
    {
        Require("prometheus");
        var page = new HowTo("monitor.md");
        Run(page["setup.sh"]);
        var file = Path.Combine(_directory, "prometheus.yml");
        File.WriteAllText(file, Localized(page["/etc/prometheus/prometheus.yml"]) + "global: { scrape_interval: 1s }\n");
        File.Copy(Path.Combine(SourceFiles.Root, "packaging/monitoring/alerts.yml"), Path.Combine(_directory, "kvd-alerts.yml"));
        using var prometheus = new PrometheusServer(file);
        KvdCluster.Within(
            60, () => prometheus.Ask("query?query=kvd_partitions").GetProperty("result").GetArrayLength(), count => count == _cluster.Nodes.Length);
    }

    private static void Require(string tool)
    {
        if (!SystemTool.Exists(tool)) Assert.Ignore($"{tool} is not installed");
    }

    private CtlResult Operate(params string[] words) => KvdCluster.Order(() => _cluster.Nodes[0].LocalSocket, words);

    private string Localized(string text) =>
        _cluster.Ports.Index().Aggregate(text, (changed, node) => changed.Replace($"host{node.Index + 1}:7402", $"127.0.0.1:{node.Item}"));

    /// <summary>Runs a script that must succeed, and returns its output.</summary>
    /// <param name="onScan">Called when the script has printed its first scan.</param>
    private string Run(string script, Action? onScan = null)
    {
        var asOperator = $"sudo() {{ \"$@\"; }}; kvctl() {{ '{KvdBinary.Ctl}' --endpoints '{_cluster.Nodes[0].LocalSocket}' \"$@\"; }}";
        var start = new ProcessStartInfo("bash", ["-eo", "pipefail", "-c", $"exec 2>&1; {asOperator}\n{Localized(script)}"])
        {
            WorkingDirectory = _directory,
            RedirectStandardOutput = true,
            Environment = { ["no_proxy"] = "*" },
        };
        using var shell = Process.Start(start)!;
        var output = new StringBuilder();
        while (shell.StandardOutput.ReadLine() is { } line)
        {
            output.Append(line).Append('\n');
            if (line.Contains("book", StringComparison.Ordinal)) Interlocked.Exchange(ref onScan, null)?.Invoke();
        }

        shell.WaitForExit();
        shell.ExitCode.ShouldBe(0, output.ToString());
        return output.ToString();
    }
}
