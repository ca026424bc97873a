using KvStore.Core.Primitives;
using KvStore.Core.Storage.Compaction;
using KvStore.Core.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>The last flush of a node blocks until the WAL has caught up.</summary>
[NonParallelizable]
internal sealed class FlushGateTests
{
    [Test]
    public async Task A_waiting_flush_continues_at_its_position()
    {
        var gate = new FlushGate(() => { });
        var wait = Task.Run(() => gate.Wait(new Lsn(5)));

        gate.OnDurable(new Lsn(4));
        gate.TryPass(new Lsn(5)).ShouldBeFalse();
        wait.IsCompleted.ShouldBeFalse();
        gate.OnDurable(new Lsn(5));

        await wait.WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Test]
    public async Task A_waiting_flush_fails_with_the_WAL()
    {
        var gate = new FlushGate(() => { });
        var wait = Task.Run(() => gate.Wait(new Lsn(5)));

        gate.OnWalFailed(new IOException("EIO"));

        await wait.WaitAsync(TimeSpan.FromMinutes(1)).ShouldThrowAsync<WalFailedException>();
    }
}
