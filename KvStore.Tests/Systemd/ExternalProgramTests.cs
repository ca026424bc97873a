using System.Diagnostics;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes.Clients;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>
/// Other programs meet kvd as the guides set them up: through their units, as their users, over TLS, and by names
/// from a DNS server. They run on a fourth host, which has no node.
/// </summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class ExternalProgramTests
{
    private const string Units = "/etc/systemd/system";
    private const string AsUser = "setpriv --reuid=www-data --regid=www-data --clear-groups";

    /// <summary>Most builds of Node bring their own authorities, and read the system's only if they are told to.</summary>
    private const string Node = $"env NODE_EXTRA_CA_CERTS={HostCertificate.TrustStore} node";

    private const string Settings = """
        [api]
        listen = 0.0.0.0:7402
        [etcd]
        listen = 0.0.0.0:2379
        [tracing]
        otlp_endpoint = https://traces.example.com:4318
        """;

    /// <summary>It stands in for a collector, and keeps each export. Its log says whether the client is verified.</summary>
    private const string Collector = $$"""
        log_format export '$remote_addr $ssl_server_name $http_api_key $ssl_client_verify $request_body_file';
        server {
          listen 4318 ssl;
          ssl_certificate /etc/traces/fullchain.pem;
          ssl_certificate_key /etc/traces/privkey.pem;
          ssl_verify_client optional;
          ssl_client_certificate {{HostCertificate.TrustStore}};
          location = /v1/traces {
            if (-e /etc/traces/closed) { return 401; }
            access_log /var/log/exports export;
            client_body_in_file_only on;
            proxy_pass http://unix:/run/sink;
          }
        }
        server { listen unix:/run/sink; return 200; }
        """;

    private SystemdCluster? _cluster;

    private IReadOnlyList<SystemdHost> Hosts => _cluster!.Hosts;

    private SystemdHost Client => Hosts[3];

    [OneTimeSetUp]
    public void Deploy()
    {
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
        foreach (var tool in (string[])["dnsmasq", "prometheus", "etcdctl", "python3", "node", "age", "rclone"])
            if (!SystemTool.Exists(tool)) Assert.Ignore($"{tool} is not installed");
        _cluster = new SystemdCluster();
        _cluster.Boot(hosts: 4);
        StartDns();
        PrepareTracing();
        _cluster.Bootstrap(Client.Run("kvctl cluster new-secret"), Settings);
        SaveCredentials(new HowTo("secure.md")["credentials.sh"], "/srv/shop", "www-data");
        Hosts[0].Run("kvctl put {shop}/1 book; kvctl put {shop}/news first");
        HostCertificate.Issue("kv.example.com", Client, "/etc/nginx/kvd", Client);

        // The S3 server has port 443 of the loopback address.
        var site = new HowTo("use-the-http-api.md")["/etc/nginx/conf.d/kvd.conf"];
        Client.Install("/etc/nginx/conf.d/kvd.conf", site.Replace("listen 443", $"listen {Client.Address}:443"));
        Client.Run("cp /srv/shop/ca.pem /etc/nginx/kvd; systemctl start nginx");

        // Its first scrape comes after five seconds, which the other tests can use.
        StartPrometheus();
    }

    [OneTimeTearDown]
    public void PowerOff() => _cluster?.Dispose();

    /// <param name="verified">What the collector says of the node's certificate. Only the second node has one.</param>
    [TestCase(0, "NONE")]
    [TestCase(1, "SUCCESS")]
    public void A_node_exports_its_spans_over_HTTPS(int node, string verified)
    {
        var trace = PutWithTrace(Hosts[node]);
        var exports = $"grep '^{Hosts[node].Address} traces.example.com dummy {verified} /' /var/log/exports";
        Eventually.Holds(
            () => Client.Run($"{exports} | cut -d ' ' -f 5 | xargs -r od -An -v -tx1 | tr -d ' \\n'").Contains(trace),
            what: "the collector has the trace");
    }

    [Test]
    public void A_node_sends_nothing_to_a_collector_that_it_does_not_trust()
    {
        PutWithTrace(Hosts[2]);
        Eventually.Holds(
            () => Hosts[2].Try("journalctl -u kvd | grep 'trace export.*certificate is invalid'").ExitCode == 0,
            what: "the node names the cause");
        Client.Run("cat /var/log/exports").ShouldNotContain(Hosts[2].Address);
    }

    [Test]
    public void A_node_names_the_status_of_a_refused_export()
    {
        Client.Run("touch /etc/traces/closed");
        try
        {
            PutWithTrace(Hosts[0]);
            Eventually.Holds(() => Hosts[0].Log.Contains("has refused an export with status 401"));
        }
        finally
        {
            Client.Run("rm /etc/traces/closed");
        }
    }

    [Test]
    public void Prometheus_scrapes_all_nodes()
    {
        const string Query = "curl -fsS 'http://localhost:9090/api/v1/query?query=count(kvd_partitions)'";
        Eventually.Holds(
            () => Client.Try($"{Query} | jq -j '.data.result[0].value[1]'").Out == "3",
            what: "each node is scraped");
    }

    /// <param name="authority">The example's words for kvd's CA. Behind nginx, the trust store replaces them.</param>
    [TestCase("sh -e", "example.sh", "--cacert ca.pem")]
    [TestCase("python3", "example.py", ", ca_file=\"ca.pem\"")]
    [TestCase(Node, "example.mjs", ", ca: readFileSync(\"ca.pem\")")]
    public void An_HTTP_client_reaches_the_nodes_and_nginx(string program, string file, string authority)
    {
        var copies = Directory.CreateTempSubdirectory("kvd-test-");
        ClientFiles.Bundle(copies.FullName);
        foreach (var copy in copies.GetFiles())
            Client.Install($"/srv/shop/{copy.Name}", File.ReadAllText(copy.FullName));
        copies.Delete(recursive: true);
        var isCurl = file == "example.sh";
        var direct = isCurl
            ? new HowTo("use-the-http-api.md")[file].Replace("wait=30s", "wait=100ms")
            : ClientExample.WithUrls(file);
        string[] withString = isCurl ? [] : [ClientExample.Of(file)];
        direct.ShouldContain(authority);
        var proxied = Hosts.Aggregate(direct, (text, host) => text.Replace($"{host.Name}:7402", "kv.example.com"));
        foreach (var example in (string[])[direct, proxied.Replace(authority, ""), .. withString])
        {
            Hosts[0].Run("kvctl put {shop}/motd stale");
            Client.Install($"/srv/shop/{file}", example);
            Client.Run($"cd /srv/shop; KVCTL_TOKEN_FILE=shop.token {AsUser} {program} {file}").ShouldContain("book");
            Hosts[0].Run("kvctl get {shop}/motd --quorum").ShouldBeOneOf("welcome", "hello again");
        }
    }

    [Test]
    public void Etcdctl_logs_in()
    {
        var page = new HowTo("move-from-etcd.md");
        var secret = SaveCredentials(page.Credentials().Replace("shop", "mall"), "/srv/mall", "www-data");
        Client.Run($"cd /srv/mall; secret='{secret}' {AsUser} sh -e", page["login.sh"].Replace("shop", "mall"));
        Hosts[0].Run("kvctl get {etcd}/mall/motd --quorum").ShouldBe("hello");
    }

    [Test]
    public void Patroni_elects_its_primary()
    {
        PatroniMember.Require();
        var page = new HowTo("run-patroni.md");
        InstallService("patroni", user: "postgres");
        var secret = SaveCredentials($"{page.Credentials()}mv ca.pem kvd-ca.pem", "/etc/patroni", "postgres");
        var store = page["patroni.yml"].Replace("SECRET", secret);
        Client.Install("/etc/patroni/config.yml", PatroniMember.Settings("a", "/var/lib/postgres", store, 5432, 8008));
        Client.Run("systemctl start patroni");
        Eventually.Holds(
            () => Client.Try("curl -fsS http://localhost:8008/primary").ExitCode == 0,
            what: "it is the primary");
        Hosts[0].Run("kvctl get {etcd}/service/main/leader --quorum").ShouldBe("a");
    }

    [Test]
    public void Another_host_pulls_a_snapshot_and_pipes_one_through_age_into_a_bucket()
    {
        const string Script = "/usr/local/sbin/kvd-backup";
        var token = Hosts[0].Run("kvctl token create vault --role backup");
        Client.Install("/etc/default/kvd-snapshot", $"KVCTL_ENDPOINTS={token}\n", "600");
        Client.Run("systemctl mask --now kvd; systemctl start kvd-snapshot");
        Client.Run("kvctl snapshot verify /var/lib/kvd-snapshots/*.snapshot");

        HostBucket.Start(Client);
        Client.Run("age-keygen -o /root/key.txt; age-keygen -y /root/key.txt > /etc/kvd/backup.recipients");
        Client.Install(Script, new HowTo("store-backups-elsewhere.md")[Script].Replace("remote:", "s3:bucket/"), "755");
        Client.Install($"{Units}/kvd-snapshot.service.d/pipe.conf", $"[Service]\nExecStart=\nExecStart={Script}");
        Client.Run("systemctl daemon-reload; systemctl start kvd-snapshot");
        Client.Run($"age -d -i /root/key.txt {HostBucket.Storage}/bucket/kvd/*.age | kvctl snapshot verify -");
    }

    /// <summary>The server knows only the test's names, and asks no other server.</summary>
    private void StartDns()
    {
        var records = Hosts.Select(host => $"{host.Address} {host.Name}.example.com\n");
        Client.Install("/etc/records", $"{string.Concat(records)}{Client.Address} kv.example.com traces.example.com\n");
        Client.Install($"{Units}/dns.service", """
            [Service]
            Type=forking
            ExecStart=/usr/sbin/dnsmasq --no-resolv --no-hosts --addn-hosts=/etc/records --local=/#/
            """);
        Client.Run("systemctl start dns");
        foreach (var host in Hosts)
        {
            host.Install("/etc/resolv.conf", $"nameserver {Client.Address}\nsearch example.com\n");

            // Debian's installer gives the host's own name this address.
            host.Install("/etc/hosts", $"127.0.0.1 localhost\n127.0.1.1 {host.Name}\n");
            host.Run("sed -i '/^hosts:/s/$/ dns/' /etc/nsswitch.conf");
        }
    }

    /// <summary>The second node has a client certificate, and the third lacks the collector's authority.</summary>
    private void PrepareTracing()
    {
        Client.Install("/etc/nginx/conf.d/traces.conf", Collector);
        HostCertificate.Issue("traces.example.com", Client, "/etc/traces", Hosts[0], Hosts[1]);
        HostCertificate.Issue("host2.example.com", Hosts[1], "/etc/kvd/tls", Client);
        foreach (var host in Hosts) host.Install("/etc/default/kvd", "OTEL_EXPORTER_OTLP_HEADERS=api-key=dummy\n");
        Hosts[1].Run("chown -R kvd /etc/kvd/tls; cat >> /etc/default/kvd", """
            OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE=/etc/kvd/tls/fullchain.pem
            OTEL_EXPORTER_OTLP_CLIENT_KEY=/etc/kvd/tls/privkey.pem
            """);
    }

    private void StartPrometheus()
    {
        const string Config = "/etc/prometheus/prometheus.yml";
        const string Rename = "mv ca.pem kvd-ca.pem; mv prometheus.token kvd.token";
        var page = new HowTo("monitor.md");
        InstallService("prometheus", user: "prometheus");
        SaveCredentials(page.Credentials() + Rename, "/etc/prometheus", "prometheus");
        Client.Install(Config, page[Config] + "global: { scrape_interval: 3s }\n");
        var alerts = File.ReadAllText($"{SourceFiles.Root}/packaging/monitoring/alerts.yml");
        Client.Install("/etc/prometheus/kvd-alerts.yml", alerts);
        Client.Run("touch /etc/default/prometheus; systemctl start prometheus");
    }

    /// <summary>Installs the unit of a Debian package, and creates its user.</summary>
    private void InstallService(string name, string user)
    {
        Client.CopyIn($"/usr/lib/systemd/system/{name}.service", $"{Units}/{name}.service");
        Client.Run($"useradd --system --user-group --create-home --home-dir /var/lib/{user} {user}");
    }

    /// <summary>Runs a guide's script on a node, and gives its files to a user of the client's host.</summary>
    /// <returns>The token's secret.</returns>
    private string SaveCredentials(string script, string directory, string user)
    {
        var secret = Hosts[0].Run($"mkdir -p {directory}; cd {directory}\n{script.Replace("sudo ", "")}\necho $secret");
        var files = Hosts[0].Run($"tar -c -C {directory} . | base64");
        Client.Run($"mkdir -p {directory}; base64 -d | tar -x -C {directory}; chown -R {user} {directory}", files);
        return secret;
    }

    private string PutWithTrace(SystemdHost node)
    {
        var trace = $"{ActivityTraceId.CreateRandom()}";
        Client.Run($"""
            cd /srv/shop
            curl -fsS --cacert ca.pem -H "Authorization: Bearer $(cat shop.token)" -X PUT -d v \
              -H 'traceparent: 00-{trace}-00f067aa0ba902b7-01' https://{node.Name}:7402/v1/keys/%7Bshop%7D/traced
            """);
        return trace;
    }
}
