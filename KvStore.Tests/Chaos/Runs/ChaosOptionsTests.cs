using KvStore.Tests.Chaos.Locks;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Chaos.Runs;

[TestFixture]
internal sealed class ChaosOptionsTests
{
    [TestCase("--sequence splits --seconds 20", 2)]
    [TestCase("--sequence splits --rounds 3", 6)]
    [TestCase("--sequence restarts", 50)]
    [TestCase("--sequence interrupted-moves", 80)]
    [TestCase("--sequence interrupted-moves --rounds 5", 20)]
    public void A_sequence_comes_in_rounds(string arguments, int faults)
    {
        ChaosOptions.TryParse(arguments.Split(' '), out var options).ShouldBeNull();
        new ChaosPlan(options, nodes: 3, new Core.Primitives.Prng(1)).Faults.Count().ShouldBe(faults);
        ChaosOptions.TryParse(options.Command().Split(' ').AsSpan(2), out var again).ShouldBeNull();
        again.ShouldBe(options);
    }

    [TestCase(1, 1, 1)]
    [TestCase(16, 4, 4)]
    [TestCase(1_000, 25, 40)]
    [TestCase(1_001, 25, 41)]
    public void The_rounds_of_locks_are_locks_times_faults(int rounds, int locks, int faults)
    {
        var plan = new LockPlan(rounds);
        (plan.Locks, plan.Faults.Count()).ShouldBe((locks, faults));
    }

    [TestCase("--sequence restarts --seconds 20", "--rounds")]
    [TestCase("--rounds 3", "--sequence")]
    [TestCase("--sequence splits --nodes 3", "three nodes")]
    [TestCase("--sequence nothing", "there are members, interrupted-moves, splits, restarts")]
    public void Options_that_would_have_no_effect_are_refused(string arguments, string reason) =>
        ChaosOptions.TryParse(arguments.Split(' '), out _)!.ShouldContain(reason);
}
