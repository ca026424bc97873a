using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>What the table, the status and `check` say of real servers with a good value and with a bad one.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class RealProgramTests
{
    private const string NoCheck = @"Without --check.*\n";

    private const string Server = """
        async function main() {
          const upstream = new URL(process.env.URL);
          require("http").createServer((request, response) => response.end(upstream.host)).listen(process.argv[2]);
        }
        """;

    /// <summary>Each answers with the host of $URL, and cannot start if that is no URL.</summary>
    private static readonly (string Name, int Port, string Command)[] s_programs =
    [
        ("gunicorn", 8001, "/usr/bin/gunicorn --chdir /srv --bind 127.0.0.1:8001 --workers 2 app:serve"),
        ("nginx", 8002, "/srv/nginx.sh"),
        ("npm", 8003, "/usr/bin/npm --prefix /srv --cache /tmp --offline start"),
        ("tee", 8004, "/srv/tee.sh"),
    ];

    private SystemdCluster _cluster = null!;

    private SystemdHost Host => _cluster.Hosts[0];

    [OneTimeSetUp]
    public void Boot()
    {
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
        foreach (var tool in (string[])["gunicorn", "npm"])
            if (!File.Exists($"/usr/bin/{tool}")) Assert.Ignore($"{tool} is not installed");
        _cluster = new SystemdCluster();
        _cluster.Form();
    }

    [OneTimeTearDown]
    public void PowerOff() => _cluster?.Dispose();

    [Test]
    public void Each_server_is_confirmed_with_a_good_value_and_returns_to_it_after_a_bad_one()
    {
        InstallPrograms();
        Confirms("one.example");
        Confirms("two.example");

        Host.Run("kvctl put {shop}/env/URL 'no url'");
        foreach (var (name, _, _) in s_programs)
        {
            var wait = Host.Try($"kvctl services {{shop}}/env/ --service app-{name} --ignore-lost --wait 55s");
            wait.ExitCode.ShouldBe(10, $"{wait}");
            wait.Out.ShouldMatch(
                $@"DETAIL\napp-{name}\.service +host1 +rejected +exited with \d+; changed: URL\n{NoCheck}Not");
        }

        var check = Host.Try("kvctl check");
        check.ExitCode.ShouldBe(1, $"{check}");
        check.Out.ShouldMatch("rejected their values: app-gunicorn.service on host1, .* and 1 more");
        Eventually.Holds(() => Answers(), answers => answers.All(answer => answer == "two.example"));
        Confirms("three.example");
    }

    [Test]
    public void The_render_script_keeps_the_file_private_and_fails_while_the_service_is_down()
    {
        const string Key = "{mail}/limits.json";
        const string Wait = "kvctl services {mail}/ --wait 55s";
        var host = _cluster.Hosts[1];
        var guide = new HowTo("keep-configuration-in-git.md");
        host.Install("/usr/local/bin/render", guide["/usr/local/bin/render"].Replace("sleep 10", "sleep 2"), "755");
        host.Install("/etc/systemd/system/mailer.service", """
            [Service]
            User=daemon
            ExecStart=sh -c 'jq -e .per_hour /etc/limits.json || { sleep 0.5; exit 1; }; exec sleep infinity'
            Restart=always
            """);
        host.Run($$"""
            echo '{"per_hour": 1}' > /srv.json; chown daemon /srv.json; chmod 600 /srv.json
            ln -s /srv.json /etc/limits.json
            systemctl start mailer
            kvctl put {{Key}} '{"per_hour": 2}'
            systemd-run --unit limits kvctl watch --key {{Key}} -- /usr/local/bin/render /etc/limits.json mailer
            """);
        Eventually.Holds(() => host.Try(Wait), wait => wait.ExitCode == 0);
        host.Run("stat -c '%a %U' /srv.json; cat /srv.json").ShouldBe("600 daemon\n{\"per_hour\": 2}");

        host.Run($"kvctl put {Key} '{{\"per_huor\": 3}}'");
        host.Try(Wait).Out.ShouldMatch(@"limits\.service +host2 +rejected");
        Eventually.Holds(
            () => host.Try("systemctl is-failed mailer").ExitCode == 0, what: "the start limit is reached");
        host.Run($"kvctl put {Key} '{{\"per_hour\": 4}}'; {Wait}; systemctl is-active mailer");
        host.Run("ls /srv.json*").ShouldBe("/srv.json");

        // The script starts no service that an operator has stopped.
        host.Run("systemctl stop limits mailer");
        var record = """{"value": {"utf8": "{}"}}""";
        host.Try("/usr/local/bin/render /etc/limits.json mailer", record).ExitCode.ShouldNotBe(0);
        host.Try("systemctl is-active mailer").Out.ShouldBe("inactive\n");
    }

    private string[] Answers() => [.. s_programs.Select(program => Host.Try($"curl -s 127.0.0.1:{program.Port}").Out)];

    private void Confirms(string upstream)
    {
        Host.Run($"kvctl put {{shop}}/env/URL https://{upstream}/");
        Host.Run($"systemctl start {string.Join(' ', s_programs.Select(program => $"app-{program.Name}"))}");
        Host.Run("kvctl services {shop}/env/ --min 4 --wait 55s")
            .ShouldMatch($@"DETAIL\n(app-\S+ +host1 +current\n){{4}}{NoCheck}Conf");
        Answers().ShouldAllBe(answer => answer == upstream);
        Host.Run("kvctl check").ShouldNotContain("app-");
    }

    private void InstallPrograms()
    {
        Host.Install("/srv/app.py", """
            import os
            upstream = os.environ["URL"].split("/")[2]
            def serve(environ, respond):
                respond("200 OK", [])
                return [upstream.encode()]
            """);
        Host.Install("/srv/nginx.sh", """
            #!/bin/sh
            echo "daemon off; pid /tmp/pid; events {} http { access_log off; server {
              listen 127.0.0.1:8002; set \$upstream $(echo "$URL" | cut -d/ -f3); return 200 \$upstream; } }" |
              sed "s|http {|& $(printf '%s_temp_path /tmp; ' client_body proxy fastcgi uwsgi scgi)|" > /tmp/nginx.conf
            exec /usr/sbin/nginx -e stderr -c /tmp/nginx.conf
            """, "755");
        Host.Install("/srv/logs-errors.js", $"{Server}\nmain().catch(console.error);");
        Host.Install("/srv/crashes.js", $"{Server}\nmain();");
        Host.Install("/srv/package.json", """{"scripts": {"start": "node logs-errors.js 8003"}}""");
        Host.Install("/srv/tee.sh", "#!/bin/sh\nnode /srv/crashes.js 8004 2>&1 | tee -a /tmp/log\n", "755");
        Host.Install(
            "/etc/kvd/tokens/shop", Host.Run("kvctl token create shop --role read --prefix {shop}/env/"), "600");
        foreach (var (name, _, command) in s_programs)
        {
            Host.Install($"/etc/systemd/system/app-{name}.service", $$"""
                [Service]
                DynamicUser=yes
                Environment=HOME=/tmp
                CacheDirectory={{name}}
                LoadCredential=kvd:/etc/kvd/tokens/shop
                ExecStart=kvctl exec --env {shop}/env/ --restart-on-change --fallback %C/{{name}}/kvd -- {{command}}
                KillMode=mixed
                Restart=on-failure
                """);
        }
    }
}
