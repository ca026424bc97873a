using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests;

/// <summary>Without the attribute, NUnit would run these tests in the order of their names.</summary>
internal sealed class RunsFirstTests
{
    private int _started;

    [Test]
    public void An_unmarked_test_runs_at_most_second() => (++_started).ShouldBeLessThanOrEqualTo(2);

    [Test]
    [RunsFirst]
    public void The_marked_test_runs_first() => (++_started).ShouldBe(1);
}
