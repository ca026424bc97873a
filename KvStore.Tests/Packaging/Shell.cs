using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Packaging;

/// <summary>Runs command lines of sh in the root of the sources.</summary>
/// <param name="prefix">The program that starts sh, with its arguments.</param>
internal sealed class Shell(params string[] prefix)
{
    private static readonly TimeSpan s_commandTimeout = TimeSpan.FromMinutes(3);

    public static Shell Local { get; } = new("env");

    /// <summary>Returns the output. The command must succeed.</summary>
    public string Run(string command)
    {
        var result = Try(command);
        result.ExitCode.ShouldBe(0, $"{command}\n{result}");
        return result.Out.TrimEnd('\n');
    }

    public ProcessResult Try(string command) => new ProcessRunner(prefix[0], [.. prefix[1..], "sh", "-ec", command])
    {
        Directory = SourceFiles.Root,
        Timeout = s_commandTimeout,
    }.Run();
}
