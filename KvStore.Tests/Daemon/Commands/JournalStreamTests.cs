using KvStore.Daemon.Commands;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Commands;

internal sealed class JournalStreamTests
{
    [Test]
    public void A_descriptor_is_named_as_systemd_names_it()
    {
        using var file = new FileStream(Path.GetTempFileName(), new FileStreamOptions { Options = FileOptions.DeleteOnClose });
        var stat = new ProcessRunner("stat", "-c", "%d:%i", file.Name).Output();
        JournalStream.NameOf((int)file.SafeFileHandle.DangerousGetHandle()).ShouldBe(stat.Trim());
    }

    [Test]
    [NonParallelizable]
    public void An_inherited_variable_does_not_make_standard_error_the_journal()
    {
        var before = Environment.GetEnvironmentVariable("JOURNAL_STREAM");
        try
        {
            Environment.SetEnvironmentVariable("JOURNAL_STREAM", "0:1");
            JournalStream.IsStandardError.ShouldBeFalse();
            Environment.SetEnvironmentVariable("JOURNAL_STREAM", JournalStream.NameOf(2));
            JournalStream.IsStandardError.ShouldBeTrue();
        }
        finally
        {
            Environment.SetEnvironmentVariable("JOURNAL_STREAM", before);
        }
    }
}
