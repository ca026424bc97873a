using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>A pseudo-terminal at which no one types, as under Ansible or `ssh -t`.</summary>
internal static class UnattendedTerminal
{
    private const string Question = "[y/N]";

    /// <summary>Runs a command line of sh in the root of the sources. It must succeed without a question.</summary>
    public static string Run(string command)
    {
        using var terminal = new BackgroundProcess(
            "SHELL=/bin/sh", "TERM=dumb", "script", "-qec", $"set -e; cd '{SourceFiles.Root}'; {command}", "/dev/null");
        for (var seen = ""; terminal.IsRunning && !seen.Contains(Question, StringComparison.Ordinal);)
            seen = Eventually.Holds(() => terminal.Out, text => text != seen || !terminal.IsRunning);
        terminal.Out.ShouldNotContain(Question, customMessage: terminal.Out);
        var result = terminal.End();
        result.ExitCode.ShouldBe(0, $"{command}\n{result}");
        return result.Out.TrimEnd();
    }
}
