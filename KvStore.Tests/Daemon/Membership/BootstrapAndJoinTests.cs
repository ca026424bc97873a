using KvStore.Daemon.Membership.Joining;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class BootstrapAndJoinTests
{
    /// <summary>An operator may paste the command at night. So it first asks whether other nodes need what it deletes.</summary>
    [Test]
    public void The_guide_and_the_node_empty_a_directory_with_the_same_line() =>
        File.ReadAllText(Path.Combine(SourceFiles.Root, "docs", "how-to", "add-or-replace-a-node.md"))
            .ShouldContain($"\n{BootstrapAndJoin.WipingOf("host3", "/var/lib/kvd").Replace("'", "", StringComparison.Ordinal)}\n");
}
