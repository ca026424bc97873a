using KvStore.Core.Node.ServiceReports.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Rollouts;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using KvStore.Tests.Rollouts;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>How nodes keep and exchange the reports of services.</summary>
internal sealed class ServiceReportTests
{
    private const long SecondNs = 1_000_000_000;

    [Test]
    public void A_report_outlives_its_node_and_keeps_its_age_whatever_the_wall_clocks_do([Values(3, 5)] int nodes)
    {
        using var cluster = new SimCluster(seed: 1, nodes, 16, SimCluster.SmallOptions).Led(16 * SecondNs);
        cluster.Send(1, FrameType.ServiceReport, Reports.Of(1, "a/").Encode).Error.ShouldBeNull();
        cluster.World.RunFor(SecondNs);
        cluster.Crash(1);
        (cluster.ClockOf(2).WallOffsetMs, cluster.ClockOf(3).WallOffsetMs) = (3_600_000, -3_600_000);
        cluster.World.RunFor(3 * SecondNs);
        var reply = List(cluster, 2);
        reply.Reports.Single().ArrivedMs.ShouldBeInRange(-4_100, -3_900);
        reply.Nodes[0].Coverage.ShouldBe(ReportCoverage.Missing);
        new RolloutJudge(new([])).Judge(reply).IsConfirmed.ShouldBeTrue();

        cluster.Restart(1);
        cluster.World.RunFor(3 * SecondNs);
        List(cluster, 1).Nodes[0].Coverage.ShouldBe(ReportCoverage.Starting);
    }

    [Test]
    public void Nodes_that_restart_in_turn_keep_the_report_of_a_silent_service([Values(3, 5)] int nodes)
    {
        using var cluster = new SimCluster(seed: 1, nodes, 16, SimCluster.SmallOptions).Led(16 * SecondNs);
        cluster.Send(1, FrameType.ServiceReport, Reports.Of(1, "a/").Encode).Error.ShouldBeNull();
        var sentNs = cluster.World.NowNs;
        for (var node = 1; node <= nodes; node++)
        {
            cluster.World.RunFor(4 * SecondNs);
            cluster.Crash(node);
            cluster.Restart(node);
        }

        cluster.World.RunFor(16 * SecondNs);
        cluster.Crash(3);
        cluster.World.RunFor(3 * SecondNs);
        var reply = List(cluster, 1);
        (reply.Reports.Single().ArrivedMs + ((cluster.World.NowNs - sentNs) / 1_000_000)).ShouldBeInRange(-100, 1_000);
        new RolloutJudge(new([])).Judge(reply).Problems.ShouldBe([RolloutProblem.Lost]);
    }

    [Test]
    public void An_isolated_node_sends_a_service_to_another_one_and_confirms_nothing()
    {
        using var cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led(16 * SecondNs);
        cluster.Network.IsLost = (from, to, _) => from == new NodeId(1) || to == new NodeId(1);
        cluster.World.RunFor(5 * SecondNs);
        var refusal = cluster.Send(1, FrameType.ServiceReport, Reports.Of(1, "a/").Encode).Error!;
        (refusal.Code, refusal.Retryable).ShouldBe((KvError.NoQuorum, true));
        new RolloutJudge(new([])).Judge(List(cluster, 1)).Problems.ShouldBe([RolloutProblem.NoMajority]);
    }

    [Test]
    public void Reports_cause_no_disk_write()
    {
        // An idle cluster writes about every ten seconds. These six lie between two such writes.
        using var cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led(16 * SecondNs);
        var (before, startNs) = (BytesWritten(), cluster.World.NowNs);
        for (var second = 0; second < 5; second++)
        {
            foreach (var id in Enumerable.Range((second * 80) + 1, 80))
                cluster.Send(1, FrameType.ServiceReport, Reports.Of(id, $"a/{id}").Encode).Error.ShouldBeNull();
            cluster.World.RunFor(startNs + ((second + 1) * SecondNs) - cluster.World.NowNs);
        }

        cluster.World.RunFor(SecondNs);
        List(cluster, 2).Reports.Count.ShouldBe(400);
        BytesWritten().ShouldBe(before);

        long BytesWritten() => Enumerable.Range(1, 3).Sum(node => cluster.DiskOf(node).BytesWritten);
    }

    [Test]
    public void An_oversized_or_malformed_report_is_refused_and_changes_nothing()
    {
        using var cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led();
        var report = Reports.Of(1, "a/");
        report = report with { Reason = new string('x', ServiceReport.MaxBytes - Bytes(report).Length) };
        cluster.Send(1, FrameType.ServiceReport, Bytes(report)).Error.ShouldBeNull();
        var next = report.Next(default) with { Reason = "" };
        byte[][] wrong =
        [
            Bytes(next with { Reason = $"{report.Reason}x" }), Bytes(next)[..^1], [.. Bytes(next), 0], [],
            Bytes(next with { State = ServiceState.Silent }), Bytes(next with { Sources = [] }),
            Bytes(next with { TimeMs = -1 }), Bytes(next with { Sources = [(new([], IsKey: true), default)] }),
        ];
        foreach (var body in wrong) cluster.Send(1, FrameType.ServiceReport, body).Error!.Code.ShouldBe(KvError.InvalidRequest);
        List(cluster, 2).Reports.Single().Report.Sequence.ShouldBe(report.Sequence);

        static byte[] Bytes(ServiceReport report) => RandomMessages.Bytes(report.Encode);
    }

    [Test]
    public void A_report_without_marks_is_refused_and_fails_a_wait()
    {
        using var cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led(16 * SecondNs);
        cluster.Send(1, FrameType.ServiceReport, Reports.Of(1, "a/").Encode).Error.ShouldBeNull();
        cluster.Send(1, FrameType.ServiceReport, (Reports.Of(2, "a/") with { Sequence = 1 }).Encode)
            .Error!.Code.ShouldBe(KvError.UnsupportedVersion);
        new RolloutJudge(new([])).Judge(List(cluster, 2)).Problems.ShouldBe([RolloutProblem.ReportsDropped]);
    }

    [Test]
    public void A_flood_of_one_token_evicts_delays_and_replaces_no_report_of_another()
    {
        var table = new ReportTable(startedMs: -60_000);
        Add(table, "shop", Reports.Of(1, "m/")).ShouldBeTrue();
        var kept = Enumerable.Range(1, 20_000).Count(id => Add(table, "flood", Reports.Of(id, $"{"az"[id % 2]}/{id}")));
        kept.ShouldBeInRange(12_000, 16_000);
        Add(table, "flood", Reports.Of(1, "z/1").Next(default) with { Reason = new string('x', 300) })
            .ShouldBeTrue();
        Add(table, "shop", Reports.Of(2, "m/")).ShouldBeTrue();

        table.TakeBatch().CountBy(received => received.Token)
            .ShouldAllBe(token => token.Value >= 2 && token.Value < 600);
        Read("m/", 0).Reports.Count.ShouldBe(2);
        Read("m/", 0).Nodes.Single().Coverage.ShouldBe(ReportCoverage.Complete);
        Read("z/19001/x", 0).Nodes.Single().Coverage.ShouldBe(ReportCoverage.Dropping);
        Read("z/", ServiceReport.SilentAfterMs + 1).Nodes.Single().Coverage.ShouldBe(ReportCoverage.Complete);

        table.Expire(ReportTable.RetentionMs, isRevoked: _ => false);
        Read("", 0).Reports.Count.ShouldBe(kept + 2);
        table.Expire(ReportTable.RetentionMs + 1, isRevoked: _ => false);
        Read("", 0).Reports.ShouldBeEmpty();

        ServicesReply Read(string prefix, long nowMs) => table.Read(1, Reports.Source(prefix).Prefix, nowMs);
    }

    [TestCase(false, "old 1, old 2, new 3")]
    [TestCase(true, "old 2, new 3")]
    public void A_process_with_another_token_replaces_only_a_namesake_whose_token_is_revoked(bool isRevoked, string left)
    {
        var (table, first) = (new ReportTable(0), Reports.Of(1, "a/"));
        Add(table, "old", first);
        Add(table, "old", Reports.Of(2, "a/"));
        Add(table, "new", first with { Process = first.Process with { Id = 3, StartedMs = 70_000 }, TimeMs = 70_000 });
        table.Expire(ServiceReport.SilentAfterMs + 1, token => isRevoked && token == "old");
        string.Join(", ", table.Read(1, [], 0).Reports.Select(one => $"{one.Token} {one.Report.Process.Id}")).ShouldBe(left);
    }

    [Test]
    public void Two_further_tokens_keep_their_whole_budgets_after_a_flood()
    {
        var table = new ReportTable(0);
        var kept = "abcd".Select(token =>
            Enumerable.Range(1, 20_000).Count(id => Add(table, $"{token}", Reports.Of(id, "a/")))).ToList();
        kept[0].ShouldBeGreaterThan(12_000);
        kept[1..3].ShouldAllBe(count => count > 3_000 && count < 4_000);
        kept[3].ShouldBeLessThan(3);
    }

    [Test]
    public void The_reports_of_all_tokens_fit_into_one_frame()
    {
        var (table, prefix) = (new ReportTable(0), new string('p', 3_900));
        for (var id = 0; id < 6_000; id++) Add(table, $"token{id}", Reports.Of(id, prefix));
        RandomMessages.Bytes(table.Read(1, [], 0).Encode).Length.ShouldBeInRange(8 << 20, 12 << 20);
    }

    private static bool Add(ReportTable table, string token, ServiceReport report) =>
        table.TryAdd(ReceivedReport.Of(token, report, 0), isFromService: true, 0);

    private static ServicesReply List(SimCluster cluster, int node)
    {
        var reply = cluster.Await(cluster.Send(node, FrameType.Services, []));
        reply.KeptBytes.ShouldBe(0);
        return ServicesReply.Decode(reply.Body);
    }
}
