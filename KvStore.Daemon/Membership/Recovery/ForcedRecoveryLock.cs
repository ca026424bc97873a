using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Recovery;

/// <summary>A node takes part in one rescue at a time: two would write the same files, and each would go by what the other one is changing.</summary>
/// <param name="node">Its name.</param>
internal sealed class ForcedRecoveryLock(string node) : IDisposable
{
    private readonly SemaphoreSlim _free = new(1);

    /// <summary>For the node that leads a rescue: until the result is disposed, no other one begins here.</summary>
    /// <exception cref="KvException">Another one is under way.</exception>
    public Holder Take() => _free.Wait(0) ? new Holder(_free) : throw Refusal();

    /// <summary>
    /// For a node that has its order from another one. If it had just begun to lead a rescue itself, it ends that when it asks the other one what is left
    /// there. If it refused the order instead, both would fail.
    /// </summary>
    public async Task<Holder> WaitAsync()
    {
        await _free.WaitAsync();
        return new Holder(_free);
    }

    /// <exception cref="KvException">A rescue is under way.</exception>
    public void RequireFree()
    {
        if (_free.CurrentCount == 0) throw Refusal();
    }

    public void Dispose() => _free.Dispose();

    private KvException Refusal() =>
        new(KvError.InvalidRequest, $"a 'kvctl cluster recover' is under way on {node}. When it has ended, 'kvctl cluster status' says what is left to do");

    /// <summary>Whoever has the turn.</summary>
    public sealed class Holder(SemaphoreSlim free) : IDisposable
    {
        public void Dispose() => free.Release();
    }
}
