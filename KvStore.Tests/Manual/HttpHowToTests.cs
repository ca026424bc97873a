using System.Diagnostics;
using System.Text;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Clients;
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
    private KvdCluster _cluster = null!;
    private Nginx? _proxy;

    /// <summary>Where the examples find the API.</summary>
    private string _address = "";

    public enum Via
    {
        Node,
        NginxOfTheGuide,
        DefaultNginx,
    }

    /// <summary>The first lines of the curl example, which define url and api.</summary>
    private string Curl => _page["example.sh"].Split("\n\n")[0] + "\n";

    [OneTimeSetUp]
    public void StartCluster()
    {
        _cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true });
        Operate("put", "{shop}/1", "book");
        Run(new HowTo("secure.md")["credentials.sh"]);
    }

    [SetUp]
    public void UseTheFirstNode() => _address = "host1:7402";

    [TearDown]
    public void StopProxy()
    {
        _proxy?.Dispose();
        _proxy = null;
    }

    [OneTimeTearDown]
    public void StopCluster()
    {
        _cluster?.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [TestCase("curl", "example.sh", "sh -e example.sh", "welcome")]
    [TestCase("python3", "example.py", "python3 -u example.py", "hello again")]
    [TestCase("node", "example.mjs", "node example.mjs", "hello again")]
    public void An_example_writes_reads_scans_and_sees_a_change(string tool, string file, string command, string replaced)
    {
        Require(tool);
        ClientFiles.Bundle(_directory);
        var example = tool == "curl" ? _page[file] : ClientExample.WithUrls(file);
        foreach (var via in Enum.GetValues<Via>())
        {
            Connect(via);
            Operate("delete", "{shop}/news");
            File.WriteAllText(Path.Combine(_directory, file), Localized(example));
            Run(command, onScan: () =>
            {
                Operate("get", "{shop}/motd", "--quorum").Out.Trim().ShouldBe(replaced);
                Operate("put", "{shop}/news", $"for {tool} via {via}");
            }).ShouldContain($"for {tool} via {via}");
        }
    }

    [Test]
    public void Curl_writes_the_key_that_it_names([Values] Via via)
    {
        Connect(via);
        var form = via == Via.DefaultNginx ? "?key=" : "";
        Run($$"""{{Curl}}api -X PUT -d {{via}} "$url/keys/{{form}}{shop}/db//%2Fx" """);
        Operate("get", "{shop}/db///x", "--quorum").Out.Trim().ShouldBe($"{via}");
    }

    [Test]
    public void The_curl_example_does_not_write_after_a_failed_read()
    {
        var failing = _page["example.sh"].Replace("motd?read=quorum", "motd?read=wrong");
        File.WriteAllText(Path.Combine(_directory, "failing.sh"), Localized(failing));
        Run("rm -f motd.etag; ! sh failing.sh").ShouldContain("the read failed");
        Operate("get", "{shop}/motd", "--quorum").Out.Trim().ShouldBe("hello");
    }

    [Test]
    public void The_nginx_of_the_guide_passes_large_values_and_the_longest_keys_and_cursors()
    {
        Connect(Via.NginxOfTheGuide);
        Run($"""
            {Curl}key=$url/keys/%7Bshop%7D/{string.Concat(Enumerable.Repeat("%21", 4089))}
            head -c 2000000 /dev/urandom > large
            api -X PUT --data-binary @large "$key"
            api "$key?read=quorum" | cmp - large
            api -I "$url/keys?prefix=%7Bshop%7D/&limit=1&keys_only"
            api -X DELETE "$key"
            """).ShouldMatch(@"Kvd-Cursor: \S{5000}");
    }

    [Test]
    public async Task The_page_follows_and_edits_a_key_behind_nginx()
    {
        using var browser = new Chromium("--ignore-certificate-errors");
        Operate("token", "create", "anybody", "--prefix", "open/");
        try
        {
            foreach (var via in (Via[])[Via.NginxOfTheGuide, Via.DefaultNginx])
            {
                Connect(via);
                await EditAsync(browser, $"{{shop}}//{via}", await File.ReadAllTextAsync($"{_directory}/shop.token"));
                await EditAsync(browser, $"open//{via}", token: null);
            }
        }
        finally
        {
            Operate("token", "revoke", "anybody");
        }
    }

    [Test]
    public void Wget_and_urllib_answer_the_challenge_for_a_password()
    {
        Require("wget");
        Run("""
            export secret=$(cut -d: -f3 shop.token | cut -d@ -f1) url=https://host1:7402/v1/keys/%7Bshop%7D/1
            wget -qO- --ca-certificate ca.pem --user shop --password "$secret" "$url"
            SSL_CERT_FILE=ca.pem python3 -c 'import os, urllib.request as r
            basic = r.HTTPBasicAuthHandler()
            basic.add_password("kvd", os.environ["url"], "shop", os.environ["secret"])
            print(r.build_opener(basic).open(os.environ["url"]).read().decode())'
            """).ShouldBe("bookbook\n");
    }

    [Test]
    public void Generated_clients_use_every_route()
    {
        var tools = Path.Combine(SourceFiles.Root, "out/tools");
        if (!File.Exists($"{tools}/kiota")) Assert.Ignore("'./build.sh test --slow' installs the generators");
        Run($"""
            export PATH='{tools}':$PATH KIOTA_OFFLINE_ENABLED=true KIOTA_CLI_TELEMETRY_OPTOUT=true
            export DOTNET_ROLL_FORWARD=Major    # Kiota targets .NET 10.
            mkdir generated; cp ca.pem generated; cd generated
            {_page["generate.sh"]}
            cp '{SourceFiles.Root}/KvStore.Tests/Manual/GeneratedClients/Program.cs.txt' Program.cs
            cp '{SourceFiles.Root}/KvStore.Tests/Manual/GeneratedClients/project.xml' clients.csproj
            dotnet build -o out -v quiet --disable-build-servers
            for tag in n k; do kvctl history enable "$(printf '\173%s\175/' $tag)"; done
            token=$(kvctl token create generated --all-keys)
            SSL_CERT_FILE=ca.pem dotnet out/clients.dll https://host1:7402 "$token"
            """).ShouldEndWith("NSwag passed\nKiota passed\n");
    }

    [Test]
    public void Curl_holds_a_lock([Values] Via via)
    {
        Require("curl");
        Connect(via);
        var output = Run(Curl + _page["lock.sh"]);
        output.ShouldMatch(@"step 3, with the fencing token \d+\n");
        Kvctl.Run(_cluster.Nodes[0].LocalSocket, "get", "{shop}/report", "--quorum").ExitCode.ShouldNotBe(0, "the lock was released");
    }

    [Test]
    public void The_CA_of_each_node_verifies_the_next_under_strict_checks()
    {
        Require("python3");
        foreach (var (node, port) in _cluster.Nodes.Zip([.. _cluster.ApiPorts[1..], _cluster.ApiPorts[0]]))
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
        Run(page.Credentials() + "cp ca.pem kvd-ca.pem; mv prometheus.token kvd.token");
        var file = Path.Combine(_directory, "prometheus.yml");
        File.WriteAllText(file, Localized(page["/etc/prometheus/prometheus.yml"]) + "global: { scrape_interval: 1s }\n");
        File.Copy(Path.Combine(SourceFiles.Root, "packaging/monitoring/alerts.yml"), Path.Combine(_directory, "kvd-alerts.yml"));
        using var prometheus = new PrometheusServer(file);
        Eventually.Holds(
            () => prometheus.Ask("query?query=kvd_partitions").GetProperty("result").GetArrayLength(), count => count == _cluster.Nodes.Count);
    }

    private static void Require(string tool)
    {
        if (!SystemTool.Exists(tool)) Assert.Ignore($"{tool} is not installed");
    }

    private void Connect(Via via)
    {
        if (via == Via.Node) return;
        StopProxy();
        UseTheFirstNode();
        var site = _page["/etc/nginx/conf.d/kvd.conf"];
        if (via == Via.DefaultNginx)
            site = site.Split("client_max_body_size")[0] + "location /kv/ { proxy_pass https://host1:7402/; } }";
        Run("kvctl cluster ca > ca.pem");
        _proxy = new Nginx(_directory, Localized(site));
        _address = via == Via.DefaultNginx ? $"{_proxy.Address}/kv" : _proxy.Address;
        Run("cat fullchain.pem >> ca.pem");
    }

    private async Task EditAsync(Chromium browser, string key, string? token)
    {
        Operate("put", key, "first");
        await using var tab = await browser.OpenAsync(Localized($"https://host1:7402/#keys?key={key}"));
        if (token is not null)
        {
            // The token anybody does not allow this key, so the page asks for another one.
            await tab.ShowsAsync("#sign-in h2", "Sign in");
            (await tab.TextsAsync("#sign-in-problem")).ShouldAllBe(text => text.Length == 0);
            await tab.FillAsync("#secret", token.Trim());
            await tab.PressAsync("Enter");
        }

        await tab.ShowsAsync("#value", "first");
        Operate("put", key, "second");
        await tab.ShowsAsync("#value", "second");
        await tab.ClickAsync("#edit");
        await tab.FillAsync("#editor-value", "third");
        await tab.ClickAsync("#save");
        await tab.ShowsAsync("#value", "third");
        await tab.ClickAsync("#status-tab");
        await tab.MentionsAsync("#nodes", "n3");
        await tab.ShowsAsync("#session", token is null ? "Sign in" : "Sign out");
        if (token is not null) return;
        await tab.ClickAsync("#session");
        await tab.ShowsAsync("#sign-in h2", "Sign in");
    }

    private ProcessResult Operate(params string[] words) => KvdCluster.Retry(() => _cluster.Nodes[0].LocalSocket, words);

    private string Localized(string text) =>
        _cluster.ApiPorts.Index().Aggregate(
            text.Replace("https://host1:7402", $"https://{_address}"),
            (changed, node) => changed.Replace($"host{node.Index + 1}:7402", $"127.0.0.1:{node.Item}"));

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
