using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

internal sealed class SmallFileTests
{
    [Test]
    public void A_file_of_gigabytes_is_corruption_and_is_not_read_whole()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-small-");
        try
        {
            using (var sparse = File.Create(Path.Combine(directory.FullName, "identity"))) sparse.SetLength(3L << 30);
            Should.Throw<CorruptionException>(() => NodeIdentity.Peek(new OsFileSystem(), directory.FullName));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
