using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;

namespace KvStore.Tests.Releases;

/// <summary>The kvd of a released commit. It is built from the repository's history, and kept under out/releases.</summary>
internal sealed class ReleaseBuild
{
    public ReleaseBuild(string commit)
    {
        var directory = Path.Combine(SourceFiles.Root, "out", "releases", commit);
        Program = Path.Combine(directory, "kvd");
        if (!Directory.Exists(directory)) Build(commit, directory);
    }

    public string Program { get; }

    /// <summary>Runs the kvctl of the release.</summary>
    public ProcessResult Kvctl(string endpoints, params string[] arguments) => Run(SourceFiles.Root, Program, ["ctl", "--endpoints", endpoints, .. arguments]);

    /// <summary>The directory appears only when the build is complete. A native build would take minutes, and write the same bytes.</summary>
    private static void Build(string commit, string directory)
    {
        var sources = Directory.CreateTempSubdirectory("kvd-sources-").FullName;
        var partial = $"{directory}.{Environment.ProcessId}";
        try
        {
            var archive = Path.Combine(sources, "sources.tar");
            if (!SystemTool.Exists("git") || Run(SourceFiles.Root, "git", "archive", "--output", archive, commit).ExitCode != 0)
                Assert.Ignore($"the git history lacks {commit}; in a shallow clone, run 'git fetch --unshallow'");
            Require(Run(sources, "tar", "-xf", archive), $"the sources of {commit} cannot be unpacked");
            Require(
                Run(sources, "dotnet", "build", "KvStore.Daemon", "-c", "Release", "-o", partial, "-nologo", "-v",
                    "quiet", "-p:RunAnalyzers=false", "-p:TreatWarningsAsErrors=false"),
                $"{commit} does not compile");
            Directory.Move(partial, directory);
        }
        finally
        {
            Directory.Delete(sources, recursive: true);
            if (Directory.Exists(partial)) Directory.Delete(partial, recursive: true);
        }
    }

    private static void Require(ProcessResult result, string failure)
    {
        if (result.ExitCode != 0) Assert.Fail($"{failure}\n{result}");
    }

    private static ProcessResult Run(string directory, string program, params string[] arguments) =>
        new ProcessRunner(program, arguments) { Directory = directory }.Run();
}
