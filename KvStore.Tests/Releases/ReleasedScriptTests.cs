using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Releases;

/// <summary>
/// everyday.sh passes with the newest release, and with this build. The script checks its own results.
/// </summary>
[Slow]
[Parallelizable]
internal sealed class ReleasedScriptTests
{
    private static string Current => $"'{KvdBinary.Ctl}'";

    [Test]
    public void The_script_passes([Values] bool onTerminal) => ShouldPass(KvdBinary.Path, Current, onTerminal);

    [Test]
    public void The_script_passes_with_the_release_and_in_a_mix()
    {
        var released = new ReleaseBuild().Program;
        ShouldPass(released, $"'{released}' ctl", onTerminal: false);
        ShouldPass(released, Current, onTerminal: true);
        ShouldPass(KvdBinary.Path, $"'{released}' ctl", onTerminal: false);
    }

    private static void ShouldPass(string kvd, string kvctl, bool onTerminal)
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { Program = kvd });
        var folder = Directory.CreateDirectory(cluster.PathOf("script")).FullName;
        File.WriteAllText(Path.Combine(folder, "kvctl"), $"#!/bin/sh\nexec {kvctl} --timeout 1m \"$@\"\n");
        var command = $"""
            script='{SourceFiles.Root}/KvStore.Tests/Releases/everyday.sh'
            cd '{folder}'
            chmod +x kvctl
            PATH=$PWD:$PATH KVCTL_ENDPOINTS='{cluster.Nodes[0].LocalSocket}' "$script"
            """;
        _ = onTerminal ? UnattendedTerminal.Run(command) : new ProcessRunner("sh", "-ec", command).Output();
    }
}
