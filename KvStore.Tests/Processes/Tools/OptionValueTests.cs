using KvStore.Daemon.Commands;
using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>`--name=WORD` on the command line of kvd itself.</summary>
internal sealed class OptionValueTests
{
    [TestCase("storage verify --json=1", DaemonCommands.ExitUsage)]
    [TestCase("version --help:x", DaemonCommands.ExitUsage)]
    [TestCase("dev --data-dir= --nodes=3", DaemonCommands.ExitUsage)]
    [TestCase("check-config --config=/dev/null --zone= --name=n1", 0)]
    [TestCase("check-config --config=/dev/null --data-dir= --name=n1", ConfigException.ExitCode)]
    [TestCase("check-config --config= --name=n1", ConfigException.ExitCode)]
    public void An_option_and_its_value_stay_together(string line, int status)
    {
        var (code, _, error) = new ProcessRunner(KvdBinary.Path, line.Split(' ')) { Timeout = TimeSpan.FromMinutes(1) }.Run();
        code.ShouldBe(status, error);
        if (status == DaemonCommands.ExitUsage) error.ShouldMatch("takes no value|is empty");
    }
}
