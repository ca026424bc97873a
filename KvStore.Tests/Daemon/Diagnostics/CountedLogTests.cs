using KvStore.Core.Io;
using KvStore.Daemon.Diagnostics;
using Microsoft.Extensions.Logging;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

[TestFixture]
internal sealed class CountedLogTests
{
    [Test]
    public void An_error_that_repeats_itself_is_one_line_a_minute_with_the_number_of_the_others()
    {
        var (log, clock) = (new CollectedLog(), new SetClock());
        var counted = new CountedLog(log, clock);
        for (var i = 0; i < 259; i++) counted.LogWarning("{File}: block 17 is corrupt", "5.sst");
        counted.LogWarning("{File}: block 18 is corrupt", "5.sst");
        log.Messages.ShouldBe(["Warning: 5.sst: block 17 is corrupt", "Warning: 5.sst: block 18 is corrupt"]);

        clock.BootTimeNs += 61_000_000_000;
        counted.LogWarning("{File}: block 17 is corrupt", "5.sst");
        log.Messages.Last().ShouldBe("Warning: 5.sst: block 17 is corrupt (258 repetitions suppressed)");
    }

    /// <summary>Any client that reaches a node could otherwise flood its log.</summary>
    [Test]
    public void Many_different_errors_of_one_kind_do_not_suppress_other_kinds()
    {
        var (log, clock) = (new CollectedLog(), new SetClock());
        var counted = new CountedLog(log, clock);
        for (var i = 0; i < 1_000; i++) counted.LogWarning("refused {Remote}", $"10.0.0.{i}");
        log.Messages.Count.ShouldBe(20);
        counted.LogWarning("{File} is corrupt", "5.sst");
        log.Messages.Count.ShouldBe(21);

        clock.BootTimeNs += 61_000_000_000;
        counted.LogWarning("refused {Remote}", "10.0.0.7");
        log.Messages.Last().ShouldBe("Warning: refused 10.0.0.7 (980 similar messages suppressed)");
    }

    [Test]
    public void What_the_node_itself_says_hides_nothing_else_that_it_says()
    {
        var log = new CollectedLog();
        var node = new NodeLogger(new CountedLog(log, new SetClock()));
        for (var i = 0; i < 100; i++) node.Warn($"partition {i}: halted");
        log.Messages.Count.ShouldBe(100);
        for (var i = 0; i < 1_000; i++) node.Warn($"5.sst: block {i} is corrupt");
        log.Messages.Count.ShouldBe(200);
    }

    [Test]
    public void What_is_no_warning_is_written_each_time()
    {
        var log = new CollectedLog();
        var counted = new CountedLog(log, new SetClock());
        for (var i = 0; i < 3; i++) counted.LogInformation("n3 is up");
        log.Messages.Count.ShouldBe(3);
    }

    private sealed class SetClock : IClock
    {
        public long BootTimeNs { get; set; } = 1;

        public long WallMs => 0;
    }
}
