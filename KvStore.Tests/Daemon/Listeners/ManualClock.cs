using KvStore.Core.Io;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>A clock that only the test moves.</summary>
internal sealed class ManualClock : IClock
{
    public long BootTimeNs { get; set; }

    public long WallMs => BootTimeNs / 1_000_000;
}
