using System.Runtime.ExceptionServices;
using System.Security.Cryptography;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;

namespace KvStore.Tests.Simulation.Hosts;

/// <summary>The simulated operating system of one process. Its directory is never a clone, and its address always works.</summary>
internal sealed class SimPlatform(SimCluster cluster, SimProcess process, Prng random) : IPlatform
{
    public IFileSystem Files { get; } = process.Host.Disk;

    public IClock Clock => process.Host.Clock;

    public MemberClient Members { get; } = new(new SimMemberTransport(cluster, process), new PeerTimeouts(cluster.Options.TimeoutMs));

    public async Task DelayAsync(TimeSpan delay, CancellationToken stop)
    {
        var due = new TaskCompletionSource();
        using var cancellation = stop.Register(() => due.TrySetCanceled(stop));
        process.After(TimerLimit.Checked(delay.Ticks * TimeSpan.NanosecondsPerTick), () => due.TrySetResult());
        await due.Task;
    }

    public async Task RunAsync(Func<Task> work)
    {
        await Task.Yield();
        try
        {
            await work();
        }
        catch (Exception bug) when (bug is not (IOException or WalRefusedException or KvException or OperationCanceledException or PowerCutException))
        {
            // The daemon does not await all of these tasks, and the test must still fail.
            cluster.World.After(0, () => ExceptionDispatchInfo.Throw(bug));
            throw;
        }
    }

    public IScheduler CreateScheduler() => new NodeScheduler(cluster.World);

    public ulong RandomNumber() => random.NextUInt64();

    public ReadOnlyMemory<byte> NewClusterSecret() => SHA256.HashData(BitConverter.GetBytes(RandomNumber()));

    public ReadOnlyMemory<byte> ReadSecret(string path) => SHA256.HashData(Encoding.UTF8.GetBytes(path));

    public OriginFile ExamineOrigin() => new(Stamp: 0, Starts: 0);

    public void MarkAsOriginal()
    {
    }

    public Task<string> FaultOfAsync(HostPort address) => Task.FromResult("");

    public void Fatal(Exception cause) => process.Fatal(cause);
}
