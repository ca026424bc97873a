using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

internal sealed class InputFileTests
{
    [Test]
    public void A_file_that_another_process_has_locked_is_read()
    {
        var path = Path.GetTempFileName();
        try
        {
            File.WriteAllText(path, "one\ntwo\n");
            using var locked = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.None);
            Should.Throw<IOException>(() => File.OpenRead(path), "the lock is real");
            InputFile.ReadLines(path).ShouldBe(["one", "two"]);
        }
        finally
        {
            File.Delete(path);
        }
    }

    [TestCase("")]
    [TestCase("/nonexistent/file")]
    [TestCase("/dev/null/file")]
    [TestCase("/dev/null\0file")]
    public void A_missing_file_is_not_found(string path) => Should.Throw<FileNotFoundException>(() => InputFile.OpenRead(path));

    [Test]
    public void A_directory_is_called_a_directory() => Should.Throw<IOException>(() => InputFile.OpenRead("/")).Message.ShouldBe("Is a directory");
}
