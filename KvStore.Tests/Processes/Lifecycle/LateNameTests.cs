using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>DNS records are missing for over a minute, during which the nodes are idle.</summary>
[Parallelizable]
[RunsFirst]
[Slow]
internal sealed class LateNameTests
{
    [Test]
    public void Members_keep_their_names_for_HTTPS_and_return_to_them()
    {
        if (!Environment.IsPrivilegedProcess || !SystemTool.Exists("ip") || !SystemTool.Exists("curl"))
            Assert.Ignore("it needs root, iproute2 and curl");
        var script = Path.Combine(SourceFiles.Root, "KvStore.Tests/Processes/Lifecycle/late-name.sh");
        new ProcessRunner(script, KvdBinary.Path, KvdBinary.Ctl).Output().ShouldBe("passed\n");
    }
}
