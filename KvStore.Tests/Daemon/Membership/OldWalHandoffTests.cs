using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Tests.Simulation;
using KvStore.Tests.Storage.Faults;
using KvStore.Tests.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class OldWalHandoffTests
{
    private const string Directory = "/data";
    private const int TooManyFiles = 24;

    /// <summary>The operator who removes a node empties its disk when its process has ended with 0.</summary>
    [Test]
    public void Nothing_is_handed_over_before_it_was_read()
    {
        var wal = new WalHarness(1) { Directory = $"{Directory}/{DataDirectoryInspection.LogName}" };
        wal.Open();
        wal.Submit(WalHarness.Entry(1, 1, 1, "AA"));
        wal.Log!.Dispose();
        var refused = 0;
        wal.Disk.Fault = (call, _, _) => call == DiskCall.Open && ++refused > 0 ? TooManyFiles : 0;
        var log = new CollectedLog();
        using var lives = new OldWalHandoff(LoneMember.Platform(wal.Disk), Directory, log, () => { }) { ReadAgainAfter = TimeSpan.FromMilliseconds(1) };
        var handedOver = lives.HandOverAllAsync(new ClusterFile(SmallFileWork.Topology, new byte[ClusterFile.SecretBytes]));
        Eventually.Holds(() => Volatile.Read(ref refused) > 2);
        handedOver.IsCompleted.ShouldBeFalse();
        log.Messages.ShouldContain(message => message.Contains("cannot read the previous member's WAL", StringComparison.Ordinal));
        log.Messages.Any(IsToldToOthers).ShouldBeFalse();
        wal.Disk.Fault = null;
        Eventually.Holds(() => log.Messages.Any(IsToldToOthers));

        static bool IsToldToOthers(string message) => message.Contains("the cluster still waits", StringComparison.Ordinal);
    }
}
