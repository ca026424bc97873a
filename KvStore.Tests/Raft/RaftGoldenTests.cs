using NUnit.Framework;

namespace KvStore.Tests.Raft;

/// <summary>Stories of whole groups as golden scripts; <see cref="RaftScript"/> lists the commands.</summary>
internal sealed class RaftGoldenTests
{
    [TestCaseSource(nameof(Scripts))]
    public void Script(string name) => GoldenScript.Check("raft", name, () => new RaftScript().Run);

    private static IEnumerable<string> Scripts() => GoldenScript.In("raft");
}
