using KvStore.Core.Io;
using KvStore.Daemon.Membership.Lifecycle;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>A data directory is told from its copies.</summary>
internal sealed class OriginalMarkTests
{
    private readonly OsFileSystem _files = new();

    [Test]
    public void A_copy_does_not_have_it()
    {
        var parent = Directory.CreateTempSubdirectory("kvd-mark-").FullName;
        try
        {
            var (original, copy, moved) = (Path.Combine(parent, "original"), Path.Combine(parent, "copy"), Path.Combine(parent, "moved"));
            Directory.CreateDirectory(copy);
            OriginalMark.IsIn(_files, original).ShouldBeFalse("there is nothing");
            Directory.CreateDirectory(original);
            using (_files.Lock(Path.Combine(original, "lock")))
            {
                OriginalMark.IsIn(_files, original).ShouldBeFalse("it is not marked yet");
                OriginalMark.Put(_files, original);
                OriginalMark.IsIn(_files, original).ShouldBeTrue();
            }

            File.Copy(Path.Combine(original, "lock"), Path.Combine(copy, "lock"));
            OriginalMark.IsIn(_files, copy).ShouldBeFalse();
            Directory.Move(original, moved);
            OriginalMark.IsIn(_files, moved).ShouldBeTrue("it is the same directory");
        }
        finally
        {
            Directory.Delete(parent, recursive: true);
        }
    }
}
