using KvStore.Core.Node.Runtime;

namespace KvStore.Daemon.Listeners;

/// <summary>The memory that one request of an HTTP listener has taken from its connection. Any thread.</summary>
internal sealed class MemoryReservation(ClientMemory.Account account)
{
    private long _bytes;

    public ClientMemory.Account Account => account;

    /// <summary>Returns false if that would exceed a limit. Then nothing is reserved.</summary>
    public bool TryAdd(long bytes)
    {
        if (!HeapLimit.AdmitsClient(bytes) || !account.TryKeep(bytes)) return false;
        Interlocked.Add(ref _bytes, bytes);
        return true;
    }

    public void Release(long bytes)
    {
        Interlocked.Add(ref _bytes, -bytes);
        account.Forget(bytes);
    }

    public void ReleaseAll() => account.Forget(Interlocked.Exchange(ref _bytes, 0));
}
