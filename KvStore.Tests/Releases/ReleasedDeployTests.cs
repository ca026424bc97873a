using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>The deploy command of the newest release's guide, with three services that run its shop.service.</summary>
[Slow]
[Parallelizable]
internal sealed class ReleasedDeployTests
{
    private const string Prefix = "{shop}/env/";
    private const string Crashing = "bad";

    private const string Shop = $"""
        #!/bin/sh
        [ "$PORT" != {Crashing} ] || exit 3
        echo "$PORT"
        exec sleep 600
        """;

    private readonly List<BackgroundProcess> _services = [];
    private KvdCluster? _cluster;
    private int _port;

    private static string Current => $"'{KvdBinary.Ctl}'";

    private KvdCluster Cluster => _cluster!;

    [TearDown]
    public void Stop()
    {
        foreach (var service in _services) service.Dispose();
        _services.Clear();
        _cluster?.Dispose();
        (_cluster, _port) = (null, 0);
    }

    [Test]
    public void The_script_confirms_a_good_change_and_undoes_a_crashing_one()
    {
        Form(ClusterOptions.Secured);
        RunServices(Current, Current, Current);
        ShouldConfirmAndUndo(Current);
    }

    [Test]
    public void The_script_works_in_a_mix_and_after_a_downgrade()
    {
        var kvd = new ReleaseBuild().Program;
        var released = $"'{kvd}' ctl";
        Form(ClusterOptions.Secured with { Program = kvd, HasFailover = true });
        RunServices(released, Current, Current);
        ShouldConfirmAndUndo(Current);

        Restart(Cluster.Nodes[..2], KvdBinary.Path);
        ShouldConfirmAndUndo(released);

        // The release takes over the fallback files of this build.
        Restart(Cluster.Nodes[..2], kvd);
        RunServices(released, released, released);
        ShouldConfirmAndUndo(released);
    }

    private void Form(ClusterOptions options)
    {
        _cluster = new KvdCluster(options).With($"{Prefix}PORT", $"{++_port}");
        Install("credentials/kvd", Cluster.OutputOf(
            "token", "create", "shop", "--prefix", "{shop}/rollout", "--read-prefix", Prefix));
        Install("deploy.token", Cluster.OutputOf("token", "create", "deploy", "--prefix", Prefix));
        foreach (var node in Cluster.Nodes)
        {
            Eventually.Holds(
                () => Kvctl.Run(node.LocalSocket, "token", "list"),
                list => list.Out.Contains("deploy", StringComparison.Ordinal));
        }
    }

    private void Restart(List<KvdProcess> nodes, string kvd)
    {
        foreach (var node in nodes) Cluster.Restart(node, kvd);
        Cluster.WaitUntilWritable();
    }

    /// <summary>Stops the services, and starts one with each kvctl. Each keeps its fallback file.</summary>
    private void RunServices(params string[] kvctls)
    {
        foreach (var service in _services) service.Signal(BackgroundProcess.SigTerm);
        foreach (var service in _services)
        {
            service.End();
            service.Dispose();
        }

        _services.Clear();
        var unit = File.ReadAllText(Release.FileOf(Release.Newest, "shop.service")).Replace("\\\n", "").Split('\n');
        var command = unit.Select(line => line.Split('=', 2)).Single(setting => setting[0] == "ExecStart")[1];
        foreach (var (host, kvctl) in kvctls.Index())
        {
            // The services share a host name, so their programs must tell them apart.
            var cache = Cluster.PathOf($"host{host}");
            var program = Install($"host{host}/shop/shop{host}", Shop);
            var line = command.Replace("/usr/bin/kvctl", kvctl).Replace("%C", $"'{cache}'")
                .Replace("curl ", "true ").Replace("-- /usr/bin/shop", $"--trial 1s -- '{program}'");
            _services.Add(new($"CREDENTIALS_DIRECTORY={Cluster.PathOf("credentials")}", "sh", "-c", $"exec {line}"));
        }

        foreach (var service in _services) service.Prints($"{_port}\n");
    }

    private void ShouldConfirmAndUndo(string kvctl)
    {
        var good = $"{++_port}";
        ShouldDeploy(kvctl, good, status: 0);
        foreach (var service in _services) service.Out.ShouldEndWith($"\n{good}\n");

        ShouldDeploy(kvctl, Crashing, status: 10);
        Cluster.OutputOf("get", $"{Prefix}PORT", "--quorum").ShouldBe(good);
        Eventually.Holds(() => Cluster.Operate("services", Prefix, "--min", "3"), services => services.ExitCode == 0);
        foreach (var service in _services) service.Out.ShouldEndWith($"\n{good}\n");
    }

    private void ShouldDeploy(string kvctl, string port, int status)
    {
        var folder = Path.GetDirectoryName(Install("pipeline/kvctl", $"#!/bin/sh\nexec {kvctl} \"$@\""))!;
        Install("pipeline/shop.env", $"PORT={port}");
        var script = File.ReadAllText(Release.FileOf(Release.Newest, "deploy.sh"))
            .Replace("--service shop", "--service shop0 --service shop1 --service shop2");
        var result = new ProcessRunner("sh", "-c", script)
        {
            Directory = folder,
            Variables =
            {
                ["PATH"] = $"{folder}:{Environment.GetEnvironmentVariable("PATH")}",
                ["KVCTL_TOKEN_FILE"] = Cluster.PathOf("deploy.token"),
            },
        }.Run();
        result.ExitCode.ShouldBe(status, $"{kvctl}, PORT={port}: {result}");
    }

    /// <summary>Writes a private, executable file, and returns its path.</summary>
    private string Install(string name, string text)
    {
        var path = Cluster.PathOf(name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, $"{text}\n");
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return path;
    }
}
