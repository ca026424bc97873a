using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Rollouts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

/// <summary>What `doctor`, `check` and the metrics say about services.</summary>
[Parallelizable]
internal sealed class ServiceDiagnosisTests
{
    private static readonly ServiceCensus s_mixed = new(
    [
        Report("good", ServiceState.Current),
        Report("full", ServiceState.Current, isUnsaved: true),
        Report("bad", ServiceState.Rejected, ageMs: 15_000),
        Report("gone", ServiceState.Rejected, isUnsaved: true, ageMs: 15_001),
        Report("ended", ServiceState.Stopped, isUnsaved: true),
        Report("crashed", ServiceState.Exited, ageMs: 60_000),
    ]);

    [Test]
    public void Failed_services_change_the_status_and_the_others_are_remarks() =>
        ServiceDiagnosis.Of(s_mixed).Select(finding => (finding.What, finding.IsRemark)).ShouldBe(
        [
            ("Services that have rejected their values: bad on h", false),
            ("Services that have failed: crashed on h", false),
            ("Services that have stopped reporting: gone on h", true),
            ("Services that cannot write their fallback files: full on h", true),
        ]);

    [Test]
    public void A_halt_names_the_service_whose_turn_is_awaited_and_an_emptied_prefix_is_a_warning()
    {
        var waiter = Reporting("api", new(ServiceState.Behind, null, $"{new TurnWait("h", "delete")}")
        {
            Marks = ServiceMarks.AwaitsTurn,
        });
        ReceivedReport[] lost =
            [Report("api", ServiceState.Trial, ageMs: 30_000), Report("shop", ServiceState.Current, ageMs: 20_000)];
        new ServiceCensus([waiter, .. lost]).Halts.ShouldHaveSingleItem().ShouldContain("api on h has the turn");
        var emptied = Reporting("api", new(ServiceState.Behind, null, $"{ServiceStanding.Emptied} 'a/'"));
        ServiceDiagnosis.Of(new([emptied])).ShouldHaveSingleItem().IsRemark.ShouldBeFalse();

        static ReceivedReport Reporting(string name, ServiceStanding standing)
        {
            var composer = new ReportComposer(new(2, "other", "", name, 1, 0), []);
            composer.Set(standing);
            return new("", 0, 0, composer.Next(1));
        }
    }

    [TestCase("h", "bad on h, full on h")]
    [TestCase("h other", "bad on h, full on h, good on h and 1 more")]
    [TestCase("other", null)]
    public void The_last_instances_on_some_hosts_are_named(string hosts, string? names)
    {
        var good = s_mixed.Reports[0];
        var process = good.Report.Process with { Host = "other.lan" };
        var second = good with { Report = good.Report with { Process = process } };
        ServiceCensus.NamesOf(new ServiceCensus([.. s_mixed.Reports, second]).LastOn(hosts.Split(' '))).ShouldBe(names);
    }

    [TestCase("kvd_services", "trial=0 current=2 behind=0 rejected=1 stopped=1 exited=1 silent=1")]
    [TestCase("kvd_services_unsaved", "=1")]
    public void The_metrics_count_an_old_report_as_silent(string name, string expected)
    {
        var series = MetricTable.Rows.Single(row => row.Name == name).Read(new NodeSample { Services = s_mixed });
        string.Join(' ', series.Select(one => $"{string.Concat(one.Labels)}={one.Value}")).ShouldBe(expected);
    }

    [Test]
    public void Names_are_few_short_and_cannot_break_the_line_of_check()
    {
        string[] names = ["e", "d", "c", "c", new('b', 3_000), "a|x=1\n\e[2J"];
        var findings = ServiceDiagnosis.Of(new([.. names.Select(name => Report(name, ServiceState.Rejected))]));
        new MonitoringState(MonitoringState.Ok, "fine", "lag=0s").With([.. findings]).Line.ShouldBe(
            @"KVD WARNING: fine. Services that have rejected their values: a/x=1\x0a\x1b[2J on h, "
            + $"{new string('b', 40)}... on h, c on h and 2 more. See 'kvctl services' | lag=0s\n");
    }

    [Test]
    public async Task A_failed_request_changes_nothing(
        [Values("check", "doctor")] string command, [Values("refusal", "silence", "close", "garbage")] string fault)
    {
        var (sample, isFaulty) = (Samples.Topology(), false);
        var refusal = new ErrorReply { Code = KvError.Unauthorized, Message = "no" };
        await using var node = new ScriptedNode().Refuse(FrameType.KeyHistory, refusal);
        var topology = sample with { Members = [.. sample.Members.Select(one => one with { Address = node.Address })] };
        var status = HealthSamples.Healthy.Members[0].Status!;
        node.On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, topology.Encode));
        node.On(FrameType.Status, _ => ScriptedReply.Of(FrameType.StatusReply, status.Encode));
        node.On(FrameType.Services, _ => fault switch
        {
            _ when !isFaulty => ScriptedReply.Of(FrameType.ServicesReply, Reports.Reply().Encode),
            "refusal" => ScriptedReply.Of(FrameType.Error, refusal.Encode),
            "silence" => ScriptedReply.Silence,
            "close" => ScriptedReply.Close,
            _ => new ScriptedReply(FrameType.ServicesReply, [9]),
        });
        var usual = await CtlRun.AtAsync(node, command);
        var asked = node.Received.Count(request => request.Type == FrameType.Services);

        // With this timeout, a command that waits for the silent node exceeds the test's limit.
        isFaulty = true;
        await Eventually.HoldsAsync(async () =>
        {
            var run = await CtlRun.OfAsync(command, "--endpoints", node.Address, "--timeout", "10m");
            (run.Code, run.Out, run.Error).ShouldBe((usual.Code, usual.Out, usual.Error));
            return node.Received.Count(request => request.Type == FrameType.Services) > asked;
        });
    }

    private static ReceivedReport Report(string name, ServiceState state, bool isUnsaved = false, long ageMs = 0)
    {
        var marks = state == ServiceState.Rejected ? ServiceMarks.HasFailed : ServiceMarks.HasPassed;
        var report = new ServiceReport(new(1, "h", "", name, 1, 0), 0, 1, state, isUnsaved, "", []);
        return new("", 0, -ageMs, report.Next(marks));
    }
}
