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

    private static KvdCluster Cluster => SharedCluster.Secured;

    private static string Address => $"127.0.0.1:{Cluster.ApiPorts[0]}";

    [SetUp]
    public void MakeDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-recipe-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void OpenTofu_applies_under_the_lock_and_finds_its_state_again()
    {
        var tools = Path.Combine(SourceFiles.Root, "out/tools/tofu/bin");
        if (!File.Exists($"{tools}/tofu")) Assert.Ignore("out/tools/tofu/bin has no tofu, which micromamba installs");
        Run(_page["tofu-token.sh"]);
        Save("backend.tf");
        File.WriteAllText(Path.Combine(_directory, "main.tf"), """
            resource "terraform_data" "shop" {
              provisioner "local-exec" { command = "kvctl get tofu/shop/lock --quorum > holder" }
            }
            """);

        // The script runs on another host, where kvctl has only the token. Its user confirms the plan.
        var apply = $"unset -f sudo kvctl; PATH='{tools}':$PATH\n{{\n{_page["apply.sh"]}}} <<< yes";
        Run(apply).ShouldContain("1 added");
        File.ReadAllText(Path.Combine(_directory, "holder")).ShouldContain("pid");
        Cluster.OutputOf("get", "tofu/shop/state", "--quorum").ShouldContain("terraform_data");
        Run($"rm -r .terraform\n{apply}").ShouldContain("0 added, 0 changed, 0 destroyed");
    }

    [Test]
    public void Ansible_looks_a_key_up()
    {
        if (!SystemTool.Exists("ansible-playbook")) Assert.Ignore("ansible-core is not installed");
        Run(_page["ansible-token.sh"]);
        Save("playbook.yml");
        Run(_page["play.sh"]).ShouldContain("\"motd\": \"Welcome to the shop\"");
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

    private string Save(string name)
    {
        var path = Path.Combine(_directory, name);
        File.WriteAllText(path, _page[name].Replace("host1:7402", Address));
        return path;
    }

    private string Run(string script) => Cluster.RunAsOperator(_directory, script);
}
