using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

/// <summary>The list of leases, against a node that answers as told.</summary>
internal sealed class LeasesCommandTests
{
    [Test]
    public async Task It_asks_every_partition_page_after_page_and_sorts_by_name()
    {
        await using var node = ScriptedNode.Whole().On(FrameType.Leases, body => LeasesRequest.Decode(body) switch
        {
            { Prefix.Length: not 5 } => Page(0),
            { Partition: 5, From: 0 } => Page(9, "jobs/c"),
            { Partition: 5, From: 9 } => Page(0, "jobs/a"),
            { Partition: 15 } => Page(0, "jobs/b"),
            _ => Page(0),
        });
        var run = await CtlRun.AtAsync(node, "leases", "jobs/", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Documents.Select(lease => lease.GetProperty("key").GetProperty("utf8").GetString()).ShouldBe(["jobs/a", "jobs/b", "jobs/c"]);
        (await CtlRun.AtAsync(node, "leases", "web/")).Out.ShouldBe("No leases.\n");
    }

    private static ScriptedReply Page(ulong next, params string[] names) => ScriptedReply.Of(
        FrameType.LeasesReply, new LeasesReply(next, [.. names.Select(name => new LeaseInfo { Id = 1, Name = Encoding.UTF8.GetBytes(name) })]).Encode);
}
