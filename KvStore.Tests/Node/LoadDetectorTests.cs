using NUnit.Framework;

namespace KvStore.Tests.Node;

/// <summary>Replays the scripts of Golden/load. <see cref="LoadScript"/> explains their commands.</summary>
internal sealed class LoadDetectorTests
{
    private static IEnumerable<string> Scripts => GoldenScript.In("load");

    [TestCaseSource(nameof(Scripts))]
    public void Follows_the_script(string name) => GoldenScript.Check("load", name, () => new LoadScript().Run);
}
