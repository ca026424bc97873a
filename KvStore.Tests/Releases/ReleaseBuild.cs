using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>The kvd of the newest release. It is built from the git history, and kept under out/releases.</summary>
internal sealed class ReleaseBuild
{
    private const int UnknownCommit = 3;

    public ReleaseBuild()
    {
        const string commit = Release.Newest;
        var build = new ProcessRunner(Path.Combine(SourceFiles.Root, "KvStore.Tests/Releases/build.sh"), commit).Run();
        if (build.ExitCode == UnknownCommit)
            Assert.Ignore($"the git history lacks {commit}; in a shallow clone, run 'git fetch --unshallow'");
        build.ExitCode.ShouldBe(0, $"{commit} does not compile\n{build}");
        Program = Path.Combine(SourceFiles.Root, "out", "releases", commit, "kvd");
    }

    public string Program { get; }

    /// <summary>Runs the kvctl of the release.</summary>
    public ProcessResult Kvctl(string endpoints, params string[] arguments) =>
        new ProcessRunner(Program, ["ctl", "--endpoints", endpoints, .. arguments]) { Directory = SourceFiles.Root }.Run();
}
