using KvStore.Protocol.Client;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>
/// Nothing disappears from the public API of KvStore.Protocol. Each release has a file api.txt with the lines that <see cref="PublicApi"/> gives for its
/// assembly. A line that begins with '#' cannot be kept as it was, for the reason above it.
/// </summary>
public sealed class ClientApiTests
{
    [TestCase("f1293fbd", 800)]
    [TestCase("1092bb26", 2_000)]
    public void Every_member_of_a_release_is_still_there(string release, int atLeast)
    {
        var listed = File.ReadLines(Path.Combine(SourceFiles.Root, "KvStore.Tests/Releases", release, "api.txt")).Where(line => line is [not '#', ..]).ToList();
        listed.Count.ShouldBeGreaterThan(atLeast);
        listed.Except(PublicApi.Of(typeof(KvClient).Assembly)).ShouldBeEmpty("hide a former member with EditorBrowsable(Never); never remove it");
    }
}
