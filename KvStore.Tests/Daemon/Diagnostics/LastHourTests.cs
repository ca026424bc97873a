using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Daemon.Diagnostics;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

internal sealed class LastHourTests
{
    [Test]
    public void It_keeps_an_hour_and_forgets_what_was_before()
    {
        var hour = new LastHour(new SystemClock());
        hour.Note(HealthSamples.Critical);
        hour.Note(null);
        for (var i = 0; i < LastHour.Glances - 2; i++) hour.Note(HealthSamples.Healthy);
        var glances = hour.Read().Glances;
        glances.Count.ShouldBe(LastHour.Glances);
        glances[0]!.Level.ShouldBe(HealthLevel.Critical);
        glances[1].ShouldBeNull();
        glances[^1]!.Level.ShouldBe(HealthLevel.Healthy);
        hour.Note(HealthSamples.Degraded, new(1, 2, 3, 4));
        hour.Read().Latencies[^1].WriteP99Us.ShouldBe(4u);
        glances = hour.Read().Glances;
        glances[0].ShouldBeNull();
        glances[^1]!.Level.ShouldBe(HealthLevel.Degraded);
    }

    [Test]
    public void A_sample_adds_up_the_nodes_and_takes_the_slowest()
    {
        var topology = Samples.Topology();
        var answers = Enumerable.Range(1, 3).Select(node => Samples.Answering(topology, (ushort)node))
            .Select(answer => answer with { Status = answer.Status! with { Traffic = TrafficOf(answer.Member.Node) } });
        Glance.At(new ClusterHealth(topology, [.. answers])).Traffic.ShouldBe(new Traffic { Reads = 30, Writes = 15, Failures = 3, MedianUs = 3, P99Us = 300 });
        Glance.At(HealthSamples.CatchingUp).LagMs.ShouldBe(12_000u);

        static Traffic TrafficOf(ushort node) => new() { Reads = 10, Writes = 5, Failures = 1, MedianUs = node, P99Us = 100u * node };
    }
}
