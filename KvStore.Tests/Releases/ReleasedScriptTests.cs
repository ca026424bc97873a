using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Releases;

/// <summary>everyday.sh passes with each release, and with this build. The script checks its own results.</summary>
[Slow]
[Parallelizable]
internal sealed class ReleasedScriptTests
{
    private static string Current => $"'{KvdBinary.Ctl}'";

    [Test]
    public void The_scripts_of_all_releases_pass([Values] bool onTerminal) => ShouldPass(KvdBinary.Path, Current, onTerminal);

    /// <summary>An old kvctl gets pipes, because 0.4.0 and 0.5.0 asked where their predecessors did not.</summary>
    [TestCaseSource(typeof(Release), nameof(Release.Builds))]
    public void The_script_of_a_release_passes_with_that_release_and_in_a_mix(string commit)
    {
        var released = new ReleaseBuild(commit).Program;
        var level = ShouldPass(released, $"'{released}' ctl", onTerminal: false);
        ShouldPass(released, Current, onTerminal: true);
        ShouldPass(KvdBinary.Path, $"'{released}' ctl", onTerminal: false, level);
    }

    /// <summary>Runs the sections that both the nodes and the client support, and returns the last one.</summary>
    private static int ShouldPass(string kvd, string kvctl, bool onTerminal, int? clientLevel = null)
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { Program = kvd });
        var level = clientLevel ?? cluster.Operate("cluster", "status", "--json").Json.GetProperty("feature_level").GetInt32();
        var folder = Directory.CreateDirectory(cluster.PathOf("script")).FullName;
        File.WriteAllText(Path.Combine(folder, "kvctl"), $"#!/bin/sh\nexec {kvctl} --timeout 1m \"$@\"\n");
        var command = $"""
            script='{SourceFiles.Root}/KvStore.Tests/Releases/everyday.sh'
            cd '{folder}'
            chmod +x kvctl
            PATH=$PWD:$PATH KVCTL_ENDPOINTS='{cluster.Nodes[0].LocalSocket}' "$script" {level}
            """;
        _ = onTerminal ? UnattendedTerminal.Run(command) : new ProcessRunner("sh", "-ec", command).Output();
        return level;
    }
}
