using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Storage.Table;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class InlineReadsTests
{
    [Test]
    public void After_a_read_that_is_too_large_the_next_ones_go_to_a_worker_untried()
    {
        var (reads, attempts) = (new InlineReads(), 0);
        reads.TryRun(() => CachedAttempt.Spend(100)).ShouldBeTrue();
        reads.TryRun(() => CachedAttempt.Spend(int.MaxValue)).ShouldBeFalse();

        var results = Enumerable.Range(0, 17).Select(_ => reads.TryRun(() => attempts++)).ToList();

        results.ShouldBe([.. Enumerable.Repeat(false, 15), true, true]);
        attempts.ShouldBe(2);
    }
}
