using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>kvctl is an executable of its own, but kvd still contains it.</summary>
internal sealed class ClientProgramTests
{
    [TestCase("version --json")]
    [TestCase("help --man")]
    public void Kvd_acts_as_kvctl_when_it_is_called_so(string line)
    {
        var expected = Run($"'{KvdBinary.Ctl}' {line}");
        Run($"'{KvdBinary.Path}' ctl {line}").ShouldBe(expected);

        // A link or a copy differs from kvd only in the first word of its command line.
        Run($"exec -a /usr/local/bin/kvctl '{KvdBinary.Path}' {line}").ShouldBe(expected);
    }

    private static string Run(string script)
    {
        using var process = new BackgroundProcess("bash", "-c", script);
        var result = process.End();
        result.ExitCode.ShouldBe(0, result.Error);
        return result.Out;
    }
}
