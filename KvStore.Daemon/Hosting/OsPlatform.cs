using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Hosting;

/// <summary>The real operating system: the thread pool, timers, sockets and the kernel's random numbers.</summary>
internal sealed class OsPlatform(KvdConfig config, IFileSystem files, IClock clock, Action<Exception> fatal) : IPlatform
{
    public IFileSystem Files => files;

    public IClock Clock => clock;

    public MemberClient Members { get; } = MemberClient.OverSockets(new PeerTimeouts(config.TimeoutMs));

    public static ulong RandomSeed() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8));

    public Task DelayAsync(TimeSpan delay, CancellationToken stop) => Task.Delay(delay, stop);

    public Task RunAsync(Func<Task> work) => Task.Run(work);

    public IScheduler CreateScheduler() => new ThreadPoolScheduler(fatal);

    public ulong RandomNumber() => RandomSeed();

    public ReadOnlyMemory<byte> NewClusterSecret() => SecretFile.Draw();

    public ReadOnlyMemory<byte> ReadSecret(string path) => SecretFile.Read(path);

    public OriginFile ExamineOrigin() => CloneDetection.Examine(files, config.DataDirectory);

    public void MarkAsOriginal() => OriginalMark.Put(files, config.DataDirectory);

    public Task<string> FaultOfAsync(HostPort address) => OwnAddress.FaultOfAsync(address, config);

    public void Fatal(Exception cause) => fatal(cause);
}
