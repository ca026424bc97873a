using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Recovery;

/// <summary>A node takes part in one forced recovery at a time: two would write the same files, and each would plan on changing data.</summary>
/// <param name="node">Its name.</param>
internal sealed class ForcedRecoveryLock(string node) : IDisposable
{
    private readonly SemaphoreSlim _free = new(1);

    /// <summary>Takes the lock for the node that leads a forced recovery, until the result is disposed.</summary>
    /// <exception cref="KvException">Another one is in progress.</exception>
    public Holder Take() => _free.Wait(0) ? new Holder(_free) : throw Refusal();

    /// <summary>
    /// Waits for the lock on a node that has got an order. If that node has just begun to lead a forced recovery itself, its survey of the other leader
    /// fails and frees the lock. If it refused the order instead, both would fail.
    /// </summary>
    public async Task<Holder> WaitAsync()
    {
        await _free.WaitAsync();
        return new Holder(_free);
    }

    /// <exception cref="KvException">A forced recovery is in progress.</exception>
    public void RequireFree()
    {
        if (_free.CurrentCount == 0) throw Refusal();
    }

    public void Dispose() => _free.Dispose();

    private KvException Refusal() =>
        new(KvError.InvalidRequest, $"a 'kvctl cluster recover' is in progress on {node}. When it has ended, 'kvctl cluster status' says what is left to do");

    /// <summary>Releases the lock when it is disposed.</summary>
    public sealed class Holder(SemaphoreSlim free) : IDisposable
    {
        public void Dispose() => free.Release();
    }
}
