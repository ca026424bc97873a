using System.Text.Json;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Systemd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

/// <summary>Runs the recipes for other programs against a secured cluster. Only the addresses differ.</summary>
[Slow]
[Parallelizable]
internal sealed class RecipeTests
{
    private readonly HowTo _page = new("../reference/recipes.md");
    private string _directory = null!;

    private static string Tools => Path.Combine(SourceFiles.Root, "out/tools/tofu/bin");

    private KvdCluster Cluster { get; set; } = null!;

    private string Address => $"127.0.0.1:{Cluster.ApiPorts[0]}";

    /// <summary>The script runs on another host, where kvctl has only the token. Its user confirms the plan.</summary>
    private string Apply => $"unset -f sudo kvctl; PATH='{Tools}':$PATH\n{{\n{_page["apply.sh"]}}} <<< yes";

    [SetUp]
    public void MakeDirectory() =>
        (_directory, Cluster) = (Directory.CreateTempSubdirectory("kvd-recipe-").FullName, SharedCluster.Secured);

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void OpenTofu_applies_under_the_lock_and_finds_its_state_again()
    {
        PrepareTofu();
        File.WriteAllText(PathOf("main.tf"), """
            resource "terraform_data" "shop" {
              provisioner "local-exec" { command = "kvctl get tofu/shop/lock --quorum > holder" }
            }
            """);

        Run(Apply).ShouldContain("1 added");
        File.ReadAllText(PathOf("holder")).ShouldContain("pid");
        Cluster.OutputOf("get", "tofu/shop/state", "--quorum").ShouldContain("terraform_data");
        Run($"rm -r .terraform\n{Apply}").ShouldContain("0 added, 0 changed, 0 destroyed");
    }

    [Test]
    public async Task OpenTofu_keeps_its_state_and_its_lock_through_an_outage()
    {
        using var own = Cluster = new KvdCluster(ClusterOptions.Secured with { HasApi = true, HasFailover = true });
        PrepareTofu();
        File.WriteAllText(PathOf("main.tf"), """
            resource "terraform_data" "server" {
              provisioner "local-exec" { command = "echo server >> cloud; until [ -e ready ]; do sleep 0.1; done" }
            }
            """);
        var first = Task.Run(() => Run($"export TF_HTTP_RETRY_MAX=0\n{Apply} || true"));
        Eventually.Holds(() => File.Exists(PathOf("cloud")));
        JsonElement.Parse(own.OutputOf("leases", "tofu/", "--json")).GetProperty("ttl_ms").GetInt64()
            .ShouldBe(30 * TimeSpan.MillisecondsPerDay);
        foreach (var node in own.Nodes) node.Kill();
        File.WriteAllText(PathOf("ready"), "");
        Eventually.Holds(() => File.Exists(PathOf("errored.tfstate")));

        // The backend's node is still down, so the state is not saved, although the lock could be released.
        KvdProcess.Start(own.Nodes.Skip(1));
        KvdCluster.Retry(() => own.Nodes[1].LocalSocket, "get", "tofu/shop/lock", "--quorum").Out.ShouldContain("pid");
        own.Nodes[0].Start();
        await first;
        File.Exists(PathOf("errored.tfstate")).ShouldBeFalse();
        Run(Apply).ShouldContain("0 added, 0 changed, 0 destroyed");
        File.ReadAllText(PathOf("cloud")).ShouldBe("server\n");
    }

    [Test]
    public void Ansible_looks_a_key_up()
    {
        if (!SystemTool.Exists("ansible-playbook")) Assert.Ignore("ansible-core is not installed");
        Run(_page["ansible-token.sh"]);
        Save("playbook.yml");
        Run(_page["play.sh"]).ShouldContain("\"motd\": \"Welcome to the shop\"");
        Annotate("ansible.token");
        Run($"cd /; ansible-playbook '{PathOf("playbook.yml")}'").ShouldContain("Welcome to the shop");
    }

    [Test]
    public void Prometheus_discovers_the_targets_in_a_key()
    {
        if (!SystemTool.Exists("prometheus")) Assert.Ignore("prometheus is not installed");
        var target = $"127.0.0.1:{KvdBinary.FreePort()}";
        Run(_page["targets.sh"].Replace("app1:8080", target));
        using var prometheus = new PrometheusServer(Save("prometheus.yml"));

        Eventually.Holds(Targets, targets => targets.Length > 0);
        var labels = Targets().ShouldHaveSingleItem().GetProperty("labels");
        ($"{labels.GetProperty("instance")}", $"{labels.GetProperty("site")}").ShouldBe((target, "east"));

        JsonElement[] Targets() =>
            prometheus.Ask("targets").TryGetProperty("activeTargets", out var all) ? [.. all.EnumerateArray()] : [];
    }

    private void PrepareTofu()
    {
        if (!File.Exists($"{Tools}/tofu")) Assert.Ignore("out/tools/tofu/bin has no tofu, which micromamba installs");
        Run(_page["tofu-token.sh"]);
        Annotate("tofu.token");
        Save("backend.tf");
    }

    /// <summary>Gives a token file another form that kvctl reads.</summary>
    private void Annotate(string name) => File.WriteAllText(
        PathOf(name),
        $"# was: kvd://old:00@host\r\nKVCTL_ENDPOINTS='{File.ReadAllText(PathOf(name)).Trim()}'\r\n");

    private string PathOf(string name) => Path.Combine(_directory, name);

    private string Save(string name)
    {
        var path = PathOf(name);
        File.WriteAllText(path, _page[name].Replace("host1:7402", Address));
        return path;
    }

    private string Run(string script) => Cluster.RunAsOperator(_directory, script);
}
