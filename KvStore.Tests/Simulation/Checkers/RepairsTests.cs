using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Checkers;

[TestFixture]
internal sealed class RepairsTests
{
    private const string Installed = "900 ms n1 partition 5: installed a snapshot at index 9";

    [TestCase("800 ms n1 WARN partition 5: halted after index 7, until it is repaired: wrong checksum of a block")]
    [TestCase("800 ms n1 WARN partition 5: waits to be repaired, because some of its records cannot be read: wrong checksum of a block")]
    public void A_replica_is_repaired_once_for_each_reason(string reason)
    {
        Repairs.WithoutReason([reason, Installed, reason, Installed]).ShouldBeEmpty();
        Repairs.WithoutReason([reason, Installed, Installed]).ShouldBe([Installed]);
    }

    [TestCase("800 ms n2 WARN partition 5: waits to be repaired, because some of its records cannot be read: wrong checksum of a block")]
    [TestCase("800 ms n1 WARN partition 15: waits to be repaired, because some of its records cannot be read: wrong checksum of a block")]
    [TestCase("800 ms n1 WARN partition 5: halted after index 7, until a newer release runs here: this release does not know log entry kind 9")]
    public void The_corruption_of_another_replica_is_no_reason_for_a_repair(string other) => Repairs.WithoutReason([other, Installed]).ShouldBe([Installed]);
}
