using KvStore.Daemon.Diagnostics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

internal sealed class LogLineTests
{
    [TestCase(LogLevel.Information, "<6>n1 is up\n", "n1 is up\n")]
    [TestCase(LogLevel.Warning, "<4>n1 is up\n", "warning: n1 is up\n")]
    public void A_message_is_one_line_for_the_journal_and_for_a_terminal(LogLevel level, string journal, string terminal)
    {
        Write(level, "n1\nis up", null, forJournal: true).ShouldBe(journal);
        Write(level, "n1\nis up", null, forJournal: false)["00:00:00.000Z ".Length..].ShouldBe(terminal);
    }

    [Test]
    public void An_exception_stays_on_the_line_of_its_message() =>
        Write(LogLevel.Error, "failed", new InvalidOperationException("why\nso"), forJournal: true)
            .ShouldBe("<3>failed: System.InvalidOperationException: why so\n");

    private static string Write(LogLevel level, string message, Exception? cause, bool forJournal)
    {
        var output = new StringWriter { NewLine = "\n" };
        new LogLine(forJournal).Write(new LogEntry<string>(level, "kvd", default, message, cause, (state, _) => state), null, output);
        return output.ToString();
    }
}
