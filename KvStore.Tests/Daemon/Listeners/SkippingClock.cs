using KvStore.Core.Io;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class SkippingClock : IClock
{
    private readonly SystemClock _system = new();
    private long _skippedNs;

    public long BootTimeNs => _system.BootTimeNs + Volatile.Read(ref _skippedNs);

    public long WallMs => _system.WallMs;

    public void Advance(long ns) => Interlocked.Add(ref _skippedNs, ns);
}
