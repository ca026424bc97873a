using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Tests.Processes;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>
/// The guides' unit with gunicorn on three hosts, behind the guide's nginx. A client sends requests all the time, and
/// asks each instance whether it serves.
/// </summary>
internal sealed partial class RollingFleet : IDisposable
{
    private const string Shop = """
        #!/bin/sh
        echo "$MODE" >> /var/cache/shop/starts
        [ "$MODE" != exits ] || exit 0
        sleep "$(cat /srv/start-time)"
        case $MODE in late*) (sleep "${MODE#late}"; kill -9 $$) & esac
        exec gunicorn --chdir /srv --bind "0.0.0.0:$PORT" --preload --log-level error app:serve
        """;

    private const string App = """
        import os
        mode = os.environ["MODE"]
        assert mode != "crashes"
        def serve(environ, respond):
            if mode == "redirects" and environ["PATH_INFO"] == "/health": respond("301 Moved", [("Location", "/ok")])
            else: respond("500 Sick" if mode == "sick" else "200 OK", [])
            return [mode.encode()]
        """;

    /// <summary>
    /// Each line has the number of instances that serve, and whether a GET and a POST through nginx have succeeded.
    /// </summary>
    private const string Client = """
        import time, urllib.request
        def works(host, body=None):
            try: return urllib.request.urlopen(f"http://{host}/", body, timeout=10).status == 200
            except OSError: return False
        while True:
            serving = sum(works(f'host{n}:8080') for n in (1, 2, 3))
            line = f"{serving} {int(works('127.0.0.1'))} {int(works('127.0.0.1', b'order'))}"
            with open("/root/requests", "a") as log: print(line, file=log)
            time.sleep(0.05)
        """;

    private readonly string _options;

    /// <param name="options">Further ones for `exec`.</param>
    public RollingFleet(string options)
    {
        _options = options;
        try
        {
            Cluster.Form();
            Install();
        }
        catch
        {
            Cluster.Dispose();
            throw;
        }
    }

    public SystemdCluster Cluster { get; } = new();

    public IReadOnlyList<SystemdHost> Hosts => Cluster.Hosts;

    public static string DeployCommand =>
        GuideCommand().Match(Manual.Examples.Read("docs/how-to/deploy-a-change.md")).Value;

    /// <summary>The guide's command, with a token that may only write the prefix.</summary>
    public static string Deploy(string mode, string wait = "3m") =>
        $"mkdir -p /root/{mode}; cd /root/{mode}; printf 'PORT=8080\\nMODE={mode}\\n' > shop.env; "
        + $"KVCTL_TOKEN_FILE=/root/token {DeployCommand.Replace("3m", wait)}";

    /// <summary>Forgets what the client and the instances have recorded.</summary>
    public void Reset()
    {
        Hosts[0].Run(": > /root/requests");
        foreach (var host in Hosts) host.Run(": > /var/cache/shop/starts");
    }

    public (int FewestServing, int Failed, int FailedPosts, int Sent) Requests()
    {
        var lines = Hosts[0].Run("cat /root/requests").Split('\n');
        return (lines.Min(line => int.Parse(line[..1], CultureInfo.InvariantCulture)),
            lines.Count(line => line[2] == '0'), lines.Count(line => line[4] == '0'), lines.Length);
    }

    /// <summary>The hosts on which the program has started since <see cref="Reset"/>.</summary>
    public SystemdHost[] Restarted() => [.. Hosts.Where(host => host.Run("cat /var/cache/shop/starts") is not "")];

    public void AllServe(string mode)
    {
        foreach (var host in Hosts) host.Run("curl -fsS localhost:8080").ShouldBe(mode, host.Name);
    }

    /// <summary>Runs a command on the first host, for as long as a deploy may take.</summary>
    public ProcessResult Operate(string command) => Hosts[0].Try(command, timeout: TimeSpan.FromMinutes(14));

    /// <summary>Runs a command on the first host, beside the test.</summary>
    public Task<ProcessResult> Begin(string command) =>
        Task.Factory.StartNew(() => Operate(command), TaskCreationOptions.LongRunning);

    public void GiveToken(SystemdHost host, string name)
    {
        var token = Hosts[0].Run($"kvctl token create {name} --read-prefix {{shop}}/env/");
        host.Install("/etc/kvd/tokens/shop", token, "600");
    }

    /// <summary>Runs the instances under `register`, behind the upstream that the guide generates.</summary>
    public void Register()
    {
        var guide = new HowTo("register-services.md");
        Hosts[0].Run("sed -i -e '/^upstream/,/^}/d' -e 's,http://shop,http://web,' /etc/nginx/conf.d/shop.conf");
        Hosts[0].Install("/usr/local/bin/upstreams", guide["/usr/local/bin/upstreams"], "755");
        Hosts[0].Install("/etc/systemd/system/upstreams.service", guide["upstreams.service"]);
        foreach (var host in Hosts)
        {
            var update = Manual.Examples.Read("docs/how-to/deploy-a-change.md").Split('`')
                .Single(code => code.StartsWith("sudo kvctl token update", StringComparison.Ordinal));
            Hosts[0].Run(update.Replace("sudo ", "").Replace(" shop ", $" {host.Name} "));
            var unit = new HowTo("deploy-a-change.md")["shop.service.d/register.conf"];
            host.Install("/etc/systemd/system/shop.service.d/register.conf", unit.Replace("10.0.0.7", host.Address));
            host.Run("systemctl daemon-reload; systemctl restart shop");
        }

        Hosts[0].Run("systemctl start upstreams");
        Eventually.Holds(() => Hosts[0].Try("kvctl services {shop}/ --min 3 --wait 30s"), wait => wait.ExitCode == 0);
    }

    public void Dispose() => Cluster.Dispose();

    [GeneratedRegex("kvctl sync .*")]
    private static partial Regex GuideCommand();

    private void Install()
    {
        Hosts[0].Run("kvctl put {shop}/env/PORT 8080; kvctl put {shop}/env/MODE first");
        Hosts[0].Run("umask 077; kvctl token create deploy --prefix {shop}/env/ > /root/token");
        var unit = new HowTo("configure-a-service.md")["shop.service"].Replace(" -- ", $" {_options} -- ");
        foreach (var host in Hosts)
        {
            GiveToken(host, host.Name);
            host.Install("/etc/systemd/system/shop.service", unit);
            host.Install("/usr/bin/shop", Shop, "755");
            host.Install("/srv/app.py", App);
            host.Install("/srv/start-time", "0");
            host.Run("systemctl start shop");
        }

        const string Site = "/etc/nginx/conf.d/shop.conf";
        Hosts[0].Install(Site, new HowTo("deploy-a-change.md")[Site]);
        Hosts[0].Install("/srv/client.py", Client);
        Eventually.Holds(() => Hosts[0].Try("kvctl services --min 3 --wait 30s"), wait => wait.ExitCode == 0);
        Hosts[0].Run("systemctl start nginx; systemd-run --unit client /usr/bin/python3 /srv/client.py");
    }
}
