using System.Globalization;
using System.Text;
using KvStore.Tests.Daemon.Config;
using KvStore.Tests.Harness;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using Shouldly;
using static KvStore.Tests.Systemd.SystemdCluster;

namespace KvStore.Tests.Systemd;

/// <summary>
/// The units of the how-tos under a real systemd on three hosts. The tests print how long each handover took, but assert only order and correctness.
/// They share a cluster until one of them cuts a host's power, or fails.
/// </summary>
[TestFixture]
[Parallelizable]
[RunsFirst]
[Slow]
internal sealed class SystemdTests
{
    private const string Units = "/etc/systemd/system";
    private const string PowerCutGoal = "goal: the lease of 15 s, plus 2 s";

    /// <summary>The hosts share the kernel's clock, so their times can be compared.</summary>
    private const string Billing = """
        #!/bin/sh
        note() { echo "$1 $(date +%s%3N) $KVCTL_FENCE" >> /var/log/billing; }
        trap 'note stop; exit 0' TERM
        note start
        until kvctl put {billing}/state "$(uname -n)" --if-held; do sleep 1; done
        sleep infinity & wait
        """;

    private const string Web = """
        #!/bin/sh
        cat > /tmp/web.conf << END
        daemon off; pid /tmp/web.pid; events {}
        http {
            client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp; access_log off;
            server { listen 8080; return 200 $(uname -n); }
        }
        END
        exec /usr/sbin/nginx -e stderr -c /tmp/web.conf
        """;

    private SystemdCluster? _cluster;

    private IReadOnlyList<SystemdHost> Hosts => _cluster!.Hosts;

    private static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    [SetUp]
    public void Boot()
    {
        if (_cluster is not null)
        {
            foreach (var host in Hosts) TestProcesses.Add(host);
            _cluster.AwaitWritable();
            return;
        }

        if (BlockedReason() is { } reason) Assert.Ignore(reason);
        _cluster = new SystemdCluster();
        _cluster.Form();
    }

    [TearDown]
    public void DropHarmedCluster()
    {
        var hasPassed = TestContext.CurrentContext.Result.Outcome.Status == TestStatus.Passed;
        if (!hasPassed || !Hosts.All(host => host.IsOn)) PowerOff();
    }

    [OneTimeTearDown]
    public void PowerOff()
    {
        _cluster?.Dispose();
        _cluster = null;
    }

    [Test]
    public void A_service_under_a_lock_moves_after_a_stop_and_after_a_power_cut()
    {
        Install("billing", Billing, _ => new HowTo("run-one-copy.md")["billing.service"]);
        SaveToken("billing", "--prefix {billing}/");
        foreach (var host in Hosts)
        {
            host.Install("/var/log/billing", "", "666");
            host.Install($"{Units}/billing.service.d/notes.conf", "[Service]\nReadWritePaths=/var/log/billing");
            host.Run("systemctl start billing");
        }

        var first = AwaitCopy(after: null);

        var stoppedMs = Number(first.Host.Run("date +%s%3N; systemctl stop billing"));
        first.Host.Run("systemctl show --property Result --value billing").ShouldBe("success");
        first.Host.Run("systemctl start billing");
        var second = AwaitCopy(after: first);
        second.Host.ShouldNotBe(first.Host);
        Report("the service moved after systemctl stop", second.AtMs - stoppedMs, "goal: 100 ms");
        Notes().Select(note => (note.Event, note.Host)).ShouldBe([("start", first.Host), ("stop", first.Host), ("start", second.Host)]);

        var cutMs = NowMs;
        _cluster!.CutPower(second.Host);
        var third = AwaitCopy(after: second);
        Report("the service moved after a power cut", third.AtMs - cutMs, PowerCutGoal);
        Notes().Where(note => note.AtMs >= cutMs).ShouldBe([third]);
    }

    [Test]
    public void A_service_under_a_lock_gets_its_socket_and_must_feed_the_watchdog_itself()
    {
        const string Script = """
            #!/bin/sh
            [ "$LISTEN_PID" = $$ ] && [ -S /dev/fd/3 ] && [ -z "$WATCHDOG_PID$LISTEN_PIDFDID" ] || exit 1
            systemd-notify --ready
            exec sleep infinity
            """;
        var (host, page) = (Hosts[0], new HowTo("run-one-copy.md"));

        // systemd sets LISTEN_PIDFDID itself only from release 259 on.
        const string Settings = "WatchdogSec=3\nEnvironment=LISTEN_PIDFDID=1";
        Install("billing", Script, _ => page["billing.service"].Replace("Restart=always", Settings));
        SaveToken("billing", "--prefix {billing}/");
        foreach (var file in (string[])["billing.service.d/notify.conf", "billing.service.d/socket.conf"])
            host.Install($"{Units}/{file}", page[file]);
        host.Install($"{Units}/billing.socket", "[Socket]\nListenStream=/run/billing.sock");
        host.Run("systemctl start billing.socket billing.service");
        Eventually.Holds(
            () => host.Run("systemctl show --property Result --value billing") == "watchdog",
            what: "the watchdog ends it");

        // Another test installs a service of this name.
        host.Run("systemctl stop billing.socket billing.service; systemctl reset-failed; kvctl token revoke billing");
        host.Run($"rm -r {Units}/billing.*; systemctl daemon-reload");
    }

    [Test]
    public void The_API_has_valid_certificates_under_the_restrictions_of_the_unit()
    {
        var (server, client) = (Hosts[0], Hosts[1]);
        server.Run("echo KVD_API__LISTEN=0.0.0.0:7402 | install -D /dev/stdin /etc/default/kvd; systemctl restart kvd");
        client.Run("kvctl cluster ca > /tmp/old.pem");
        Verifies("old.pem", server.Name).ShouldBeTrue();

        Eventually.Holds(
            () => client.Try("kvctl cluster rotate-key").ExitCode == 0,
            what: "the key rotation has begun");
        client.Run("kvctl cluster ca > /tmp/both.pem");
        (Verifies("old.pem", server.Address), Verifies("both.pem", server.Address)).ShouldBe((true, true));
        Eventually.Holds(
            () => client.Try("kvctl cluster rotate-key --finish").ExitCode == 0,
            what: "the old key has ended");
        Eventually.Holds(() => !Verifies("old.pem", server.Address), what: "the old CA no longer verifies");
        Verifies("both.pem", server.Address).ShouldBeTrue();

        using PemFiles first = new(), second = new();
        Deploy(first);
        server.Run("printf 'KVD_TLS__%s_FILE=/etc/kvd/own.pem\\n' CERT KEY >> /etc/default/kvd; systemctl restart kvd");
        Verifies("root.pem", "kv.example").ShouldBeTrue();
        Deploy(second);
        Eventually.Holds(() => Verifies("root.pem", "kv.example"), what: "the new certificate is in use");

        bool Verifies(string authority, string name) =>
            client.Try($"curl -fsS --cacert /tmp/{authority} --connect-to ::{server.Address}: https://{name}:7402/livez").ExitCode == 0;

        void Deploy(PemFiles pem)
        {
            server.Install("/etc/kvd/own.pem", pem.Key + pem.Leaf + pem.Intermediate);
            client.Install("/tmp/root.pem", pem.Root);
        }
    }

    [Test]
    public void The_upstreams_of_nginx_follow_the_registered_services()
    {
        Install("web", Web, host => new HowTo("register-services.md")["web.service"].Replace("10.0.0.7", host.Address));
        SaveToken("web", "--prefix web/");
        var (balancer, page) = (Hosts[0], new HowTo("register-services.md"));
        balancer.Install($"{Units}/upstreams.service", page["upstreams.service"]);
        balancer.Install("/usr/local/bin/upstreams", page["/usr/local/bin/upstreams"], "755");
        balancer.Run("systemctl start nginx upstreams");
        Eventually.Holds(
            () => balancer.Try("test -e /etc/nginx/conf.d/upstreams.conf").ExitCode == 0,
            what: "the first list of upstreams is written");

        // Without retries, an upstream that is gone shows as a failed request.
        balancer.Install(
            "/etc/nginx/sites-enabled/web",
            "server { listen 80; proxy_next_upstream off; proxy_connect_timeout 1s; location / { proxy_pass http://web; } }");
        balancer.Run("systemctl reload nginx");

        foreach (var host in Hosts) host.Run("systemctl start web");
        AwaitUpstreams(balancer, Hosts);

        var stoppedMs = NowMs;
        Hosts[1].Run("systemctl stop web");
        Report("nginx dropped a stopped service", AwaitUpstreams(balancer, [Hosts[0], Hosts[2]]) - stoppedMs, "the watch waits for changes to settle");
        Hosts[1].Run("systemctl start web");
        AwaitUpstreams(balancer, Hosts);

        var cutMs = NowMs;
        _cluster!.CutPower(Hosts[2]);
        Report("nginx dropped a host after a power cut", AwaitUpstreams(balancer, [Hosts[0], Hosts[1]]) - cutMs, PowerCutGoal);
    }

    [Test]
    public void A_timer_on_all_hosts_runs_the_job_once()
    {
        var page = new HowTo("run-a-job-once.md");

        // The job lasts until the timer has started the unit on every host, so the other two meet it while it runs.
        Install("backup", "#!/bin/sh\nuname -n >> /var/tmp/runs\nuntil [ -e /var/tmp/go ]; do sleep 0.1; done", _ => page["backup.service"]);
        foreach (var host in Hosts)
        {
            host.Install($"{Units}/backup.timer", page["backup.timer"]);
            host.Install($"{Units}/backup.timer.d/often.conf", "[Timer]\nOnCalendar=\nOnCalendar=*:*:0/3\nAccuracySec=1ms");
            host.Install($"{Units}/backup.service.d/count.conf", "[Service]\nExecStopPost=sh -c 'echo $SERVICE_RESULT >> /var/tmp/results'");
            host.Run("touch /var/tmp/runs /var/tmp/results");
        }

        foreach (var host in Hosts) host.Run("systemctl start backup.timer");
        Eventually.Holds(() => Lines("/var/tmp/runs").Any(), what: "the job runs");
        var runner = Lines("/var/tmp/runs").ShouldHaveSingleItem().Host;
        AwaitWaiters("backup", runner);
        foreach (var host in Hosts) host.Run("touch /var/tmp/go");

        Eventually.Holds(
            () => Hosts.All(host => Number(host.Run("wc -l < /var/tmp/results")) >= 2),
            what: "the timer has elapsed again on each host");
        Lines("/var/tmp/results").ShouldAllBe(result => result.Text == "success");
        Lines("/var/tmp/runs").ShouldBe([(runner, runner.Name)]);
        foreach (var host in Hosts) host.Run("systemctl stop backup.timer");
    }

    [Test]
    public void A_service_gets_the_variables_that_systemd_reads_from_their_file_and_restarts_after_a_change()
    {
        const string Values = "env -0 | grep -z ^V_ | sort -z | base64 -w 0";
        var host = Hosts[0];
        var forms = EnvironmentSyntaxTests.Forms.Select((form, i) => (Name: $"V_{i:d2}", form.Text, form.Value)).ToList();
        var expected = Convert.ToBase64String(Encoding.UTF8.GetBytes(string.Concat(forms.Select(form => $"{form.Name}={form.Value}\0"))));
        host.Install("/root/typed.env", string.Concat(forms.Select(form => $"{form.Name}={form.Text}\n")));
        host.Run("kvctl import /root/typed.env --yes --prefix {shop}/env/");
        host.Run("kvctl export {shop}/env/ --format env > /root/exported.env");
        host.Run($"set -a; . /root/exported.env; {Values}").ShouldBe(expected);
        foreach (var file in (string[])["typed", "exported"])
        {
            host.Install(
                $"{Units}/{file}.service", $"[Service]\nType=oneshot\nEnvironmentFile=/root/{file}.env\nExecStart=sh -c '{Values} > /root/{file}'");
            host.Run($"systemctl start {file}; cat /root/{file}").ShouldBe(expected, file);
        }

        var script = $"#!/bin/sh\necho \"$(id -u) ${{PORT:-none}} $({Values})\" >> /var/log/shop\nexec sleep infinity";
        Install("shop", script, _ => new HowTo("configure-a-service.md").Unchecked("shop.service"));
        SaveToken("shop", "--read-prefix {shop}/env/");
        host.Install("/var/log/shop", "", "666");
        host.Install($"{Units}/shop.service.d/notes.conf", "[Service]\nReadWritePaths=/var/log/shop");
        host.Run("systemctl start shop");
        Eventually.Holds(() => host.Run("wc -l < /var/log/shop") == "1", what: "the service starts");
        host.Install("/root/release.jsonl", """{"op":"put","key":"{shop}/env/PORT","value":"8081"}""");
        host.Run("kvctl batch @/root/release.jsonl");
        Eventually.Holds(() => host.Run("wc -l < /var/log/shop") == "2", what: "the service restarts");
        host.Run("systemctl stop shop; systemctl show --property Result --property NRestarts shop | sort").ShouldBe("NRestarts=0\nResult=success");

        host.Run($"sed -i 's/ --restart-on-change//; s/--check true//' {Units}/shop.service");
        host.Run("systemctl daemon-reload; systemctl start shop");
        Eventually.Holds(
            () => host.Try("cat /proc/$(systemctl show --property MainPID --value shop)/comm").Out == "sleep\n",
            what: "the program is the main process");
        host.Run("cut -d ' ' -f 2- /var/log/shop").Split('\n').ShouldBe([$"none {expected}", $"8081 {expected}", $"8081 {expected}"]);
        host.Run("cut -d ' ' -f 1 /var/log/shop").Split('\n').ShouldNotContain("0");
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private static void Report(string what, long ms, string remark) => TestContext.Progress.WriteLine($"systemd: {what} in {ms} ms ({remark})");

    /// <summary>Waits until nginx is configured with exactly these hosts, and all of them and no others answer through it.</summary>
    /// <returns>When its configuration was written.</returns>
    private static long AwaitUpstreams(SystemdHost balancer, IReadOnlyList<SystemdHost> hosts)
    {
        const string Configured = @"grep -Eo '10\.0\.0\.[0-9]+' /etc/nginx/conf.d/upstreams.conf | sort";
        const string Answering = @"curl --silent --write-out '\n' 'http://127.0.0.1/[1-12]' | sort -u";
        var (addresses, names) = (string.Join('\n', hosts.Select(host => host.Address)), string.Join('\n', hosts.Select(host => host.Name)));
        Eventually.Holds(() => balancer.Run(Configured) == addresses, what: $"the upstreams are {addresses}");
        var writtenMs = Number(balancer.Run("date --reference /etc/nginx/conf.d/upstreams.conf +%s%3N"));
        Eventually.Holds(() => balancer.Run(Answering) == names, what: $"the answers come from {names}");
        return writtenMs;
    }

    /// <summary>Installs a service on each host, with a script as the program that ends its <c>ExecStart</c>.</summary>
    private void Install(string service, string script, Func<SystemdHost, string> unitOf)
    {
        foreach (var host in Hosts)
        {
            var unit = unitOf(host);
            host.Install($"{Units}/{service}.service", unit);
            host.Install(unit.Split('\n').Single(line => line.Contains(" -- ", StringComparison.Ordinal)).Split(
                ' ')[^1], script, "755");
        }
    }

    /// <summary>A dynamic user cannot reach the local socket, nor read the token file other than as a credential.</summary>
    private void SaveToken(string service, string rights)
    {
        var connection = Hosts[0].Run($"kvctl token create {service} {rights}");
        foreach (var host in Hosts) host.Install($"/etc/kvd/tokens/{service}", $"{connection}\n", "600");
    }

    /// <summary>Waits for a copy with a higher fencing token, until its fenced write is stored and the other hosts wait for it.</summary>
    private Note AwaitCopy(Note? after)
    {
        Note? copy = null;
        Eventually.Holds(
            () => (copy = Notes().Find(note => note.Event == "start" && note.AtMs > (after?.AtMs ?? 0))) is not null,
            what: "a copy starts");
        copy!.Fence.ShouldBeGreaterThan(after?.Fence ?? 0);
        Eventually.Holds(
            () => copy.Host.Try("kvctl get {billing}/state").Out.TrimEnd() == copy.Host.Name,
            what: "its fenced write is stored");
        AwaitWaiters("billing", copy.Host);
        return copy;
    }

    private void AwaitWaiters(string service, SystemdHost holder)
    {
        foreach (var host in Hosts.Where(host => host.IsOn && host != holder))
            Eventually.Holds(
                () => host.Run($"systemctl show --property StatusText {service}").Contains(holder.Name),
                what: $"{host.Name} names {holder.Name} as the holder");
    }

    /// <summary>The starts and stops of billing on the hosts that are on, in the order of time.</summary>
    private List<Note> Notes() =>
    [
        .. from line in Lines("/var/log/billing")
           let words = line.Text.Split(' ')
           let note = new Note(line.Host, words[0], Number(words[1]), ulong.Parse(words[2], CultureInfo.InvariantCulture))
           orderby note.AtMs, note.Fence
           select note,
    ];

    private IEnumerable<(SystemdHost Host, string Text)> Lines(string path) =>
        from host in Hosts
        where host.IsOn
        from line in host.Run($"cat {path}").Split('\n', StringSplitOptions.RemoveEmptyEntries)
        select (host, line);

    private sealed record Note(SystemdHost Host, string Event, long AtMs, ulong Fence);
}
