using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Rollouts;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class ServicesCommandTests
{
    [Test]
    public async Task It_says_why_it_confirms_nothing_and_notices_a_change()
    {
        using var cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led();
        await using var gateway = new SimGateway(cluster);
        await ExpectAsync(ExitCode.Partial, "sim1, sim2 and sim3 started less than 15 s ago");
        gateway.Advance(16_000);
        await ExpectAsync(ExitCode.Partial, "no running service reports for 'a/'");

        // A watch of kvctl may leave a poll behind, which lets the simulated time pass. So the service keeps reporting.
        var repeated = Reports.Of(1, "a/");
        BeforeEachQuery(() =>
            cluster.Send(2, FrameType.ServiceReport, (repeated = repeated.Next(repeated.Marks)).Encode));
        await ExpectAsync(ExitCode.Done, "shop.service  host1  current");
        await ExpectAsync(ExitCode.Done, "1 service has reported the current values within the last");
        await ExpectAsync(ExitCode.Partial, "--min asks for 2", "--min", "2");
        await gateway.RunAsync("put", "a/k", "v");
        await ExpectAsync(ExitCode.Partial, "behind");

        BeforeEachQuery(() =>
        {
            gateway.BeforeRequest = null;
            cluster.Crash(2);
            cluster.Crash(3);
            cluster.World.RunFor(16_000_000_000);
        });
        await ExpectAsync(ExitCode.Partial, "no majority of the nodes answers (missing: sim2 and sim3)");

        void BeforeEachQuery(Action action) => gateway.BeforeRequest = type =>
        {
            if (type == FrameType.Services) action();
        };

        async Task ExpectAsync(int status, string text, params string[] options)
        {
            var run = await gateway.RunAsync(["services", "a/", .. options]);
            run.Out.ShouldContain(text, customMessage: run.Error);
            run.Code.ShouldBe(status);
        }
    }

    [Test]
    public void A_confirmation_warns_of_a_service_that_it_does_not_cover()
    {
        var stopped = Reports.Reply(Reports.Of(2, "a/") with { State = ServiceState.Stopped }).Shifted(-60_000);
        var verdict = new RolloutJudge(new([])).Judge(ServicesReply.Merge([Reports.Reply(Reports.Of(1, "a/")), stopped]));
        verdict.IsConfirmed.ShouldBeTrue();
        new ServicesDocument(verdict, NodeNames.Numbers).Text().ShouldContain("Warning: 1 service has stopped");
    }

    [Test]
    public Task A_cluster_that_never_answers_does_not_keep_a_service_from_ending()
    {
        var reporter = new ServiceReporter(_ => new TaskCompletionSource<KvClient>().Task, "shop", [Reports.Source("a/")]);
        reporter.Report(new(ServiceState.Current, Digests: null));
        return Should.NotThrowAsync(reporter.EndAsync(ServiceState.Exited).WaitAsync(Eventually.Deadline));
    }
}
