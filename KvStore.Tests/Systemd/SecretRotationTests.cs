using System.Text.RegularExpressions;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Systemd.SystemdCluster;

namespace KvStore.Tests.Systemd;

/// <summary>The guides for secrets and deploys together, and the fallback file, under a real systemd.</summary>
[TestFixture]
[Parallelizable]
[Slow]
internal sealed class SecretRotationTests
{
    private const string Units = "/etc/systemd/system";
    private const string Fallback = "/var/cache/shop/kvd";
    private const string Variables = "{shop}/env/";

    private const string Shop = """
        #!/bin/sh
        [ "$MODE" != bad ] || exit 3
        echo "$DB_PASSWORD$MODE" >> /var/log/shop
        exec /usr/bin/python3 -m http.server --directory /srv --bind 127.0.0.1 "$PORT" 2> /dev/null
        """;

    /// <summary>A plain value, which shows that the search finds what a place contains.</summary>
    private const string Plain = "Zq7PlainValue";

    private static readonly string[] s_passwords = ["Xk4FirstPassword", "Wj9SecondPassword"];

    private static readonly string[] s_placesOfValues =
    [
        "find /var/lib/kvd -type f -exec cat {} + | tr -d '\\0'",
        "kvctl snapshot save /root/backup > /dev/null; cat /root/backup",
        "cat /var/cache/shop/*",
        "kvctl history show --prefix {shop}/ --json",
        "curl -fsS --cacert /root/ca.pem -H \"Authorization: Bearer $(cat /root/bearer)\" -g "
            + "'https://host1:7402/v1/keys?prefix={shop}/'",
    ];

    private static readonly string[] s_otherPlaces =
    [
        "journalctl --no-pager --output export",
        "curl -fsS http://127.0.0.1:7401/ http://127.0.0.1:7401/status.json http://127.0.0.1:7401/metrics",
        "cat /proc/[0-9]*/cmdline || true",
        "systemctl show shop",
        "find /tmp /var/tmp /run -type f -exec cat {} + || true",
        "grep DB_PASSWORD /root/shop.env",
    ];

    private readonly HowTo _page = new("store-secrets.md");

    [Test]
    public void A_service_gets_a_rotated_password_that_is_readable_nowhere_else_and_falls_back_on_it()
    {
        if (BlockedReason() is { } reason) Assert.Ignore(reason);
        if (!SystemTool.Exists("age")) Assert.Ignore("age is not installed");
        using var cluster = new SystemdCluster();
        cluster.Form();
        var host = cluster.Hosts[0];
        Install(host);

        Store(host, s_passwords[0]);
        host.Run("systemctl start shop");
        Eventually.Holds(() => host.Run("cat /var/log/shop") == s_passwords[0], what: "the service starts");
        Store(host, s_passwords[1]);
        Eventually.Holds(
            () => host.Run("cat /var/log/shop") == string.Join('\n', s_passwords),
            what: "the service restarts");
        var deploy = host.Try(
            $"cd /root; echo POOL=5 >> shop.env; {RollingFleet.DeployCommand}", timeout: TimeSpan.FromMinutes(4));
        deploy.ExitCode.ShouldBe(0, $"{deploy}");
        host.Run("tail -n 1 /var/log/shop").ShouldBe(s_passwords[1], "the deploy keeps the password");
        host.Run("systemctl show --property NRestarts --value shop").ShouldBe("0");
        Eventually.Holds(
            () => host.Try($"grep -qF -e \"$(grep DB_ /root/shop.env | cut -d' ' -f6)\" {Fallback}").ExitCode == 0,
            what: "the new password is saved");
        host.Run($"stat -c %a {Fallback}").ShouldBe("600");

        foreach (var place in s_placesOfValues.Concat(s_otherPlaces))
        {
            var content = host.Run(place);
            content.ShouldNotBeEmpty(place);
            s_passwords.Where(content.Contains).ShouldBeEmpty(place);
            content.Contains(Plain).ShouldBe(s_placesOfValues.Contains(place), place);
        }

        SurviveBadValue(host);
        SurviveOutage(cluster, host);
        LoseToken(host);
    }

    private static void SurviveBadValue(SystemdHost host)
    {
        foreach (var cause in (string[])["kvctl put {shop}/env/MODE bad", "systemctl restart shop"])
        {
            AwaitStart(host, cause, mode: "");
            AwaitStatus(host, "using the fallback copy of .* old.*exited with status 3; changed: MODE");
        }
    }

    private static void SurviveOutage(SystemdCluster cluster, SystemdHost host)
    {
        foreach (var each in cluster.Hosts) each.Run("systemctl stop kvd");
        var withoutDns = host.Try($"""
            sed -E 's|@[^/]*/|@host9/|' /etc/kvd/tokens/shop > /root/token
            kvctl --token-file /root/token exec --env '{Variables}' --age-identity /etc/kvd/shop.age \
              --fallback {Fallback} -- printenv PLAIN
            """);
        withoutDns.Out.ShouldBe($"{Plain}\n", withoutDns.Error);
        AwaitStart(host, "systemctl restart shop", mode: "");
        AwaitStatus(host, "using the fallback copy of .* old.*the cluster is unavailable; waiting for the cluster");

        // The cluster still has the bad value.
        foreach (var each in cluster.Hosts) each.Run("systemctl start --no-block kvd");
        cluster.AwaitWritable();
        Eventually.Holds(() => host.Run("wc -l < /var/log/shop") == "2", what: "the service falls back again");
        AwaitStart(host, "kvctl put {shop}/env/MODE fast", mode: "fast");
        AwaitStatus(host, "running '/usr/bin/shop'");
    }

    private static void LoseToken(SystemdHost host)
    {
        host.Run($"test -s {Fallback}; kvctl token revoke shop");
        Eventually.Holds(() => host.Run("systemctl show -P ExecMainStatus shop") == "7", what: "kvctl ends with 7");
        host.Run("ls -A /var/cache/shop/").ShouldBe("");
        s_passwords.Where(host.Run("journalctl --no-pager").Contains).ShouldBeEmpty();
    }

    private static void AwaitStart(SystemdHost host, string cause, string mode)
    {
        host.Run($": > /var/log/shop; {cause}");
        Eventually.Holds(() => host.Run("cat /var/log/shop"), log => log == s_passwords[1] + mode);
        host.Run("systemctl show -P NRestarts shop").ShouldBe("0");
    }

    private static void AwaitStatus(SystemdHost host, string pattern)
    {
        var status = Eventually.Holds(
            () => host.Run("systemctl status --full shop | grep Status:"),
            line => Regex.IsMatch(line, $"Status: \"{pattern}"));
        TestContext.Progress.WriteLine($"systemd: {status.Trim()}");
    }

    private void Install(SystemdHost host)
    {
        host.Run("echo KVD_API__LISTEN=0.0.0.0:7402 | install -D /dev/stdin /etc/default/kvd; systemctl restart kvd");
        Eventually.Holds(
            () => KvdCluster.IsWritable(host.Try("kvctl cluster status --json")),
            what: "all nodes are up");
        host.Run($"kvctl history enable {{shop}}/; printf 'PLAIN={Plain}\\nPORT=8080' > /root/shop.env");
        host.Install("/srv/health", "ok");
        host.Run("kvctl cluster ca > /root/ca.pem");
        host.Run(@"kvctl token create page --role read --all-keys "
            + @"| sed -E 's|^kvd://[^:]*:([^@]*)@.*|\1|' > /root/bearer");
        var token = host.Run("kvctl token create shop --read-prefix {shop}/env/");
        host.Install("/etc/kvd/tokens/shop", token, "600");
        host.Run($"cd /root\n{_page["identity.sh"]}");
        host.Install($"{Units}/shop.service", new HowTo("configure-a-service.md")["shop.service"]);
        host.Install($"{Units}/shop.service.d/age.conf", _page["shop.service.d/age.conf"]);
        host.Install($"{Units}/shop.service.d/notes.conf", "[Service]\nReadWritePaths=/var/log/shop");
        host.Install("/usr/bin/shop", Shop, "755");
        host.Install("/var/log/shop", "", "666");
    }

    private void Store(SystemdHost host, string password) =>
        host.Run($"cd /root\n{_page["password.sh"]}", $"{password}\n");
}
