using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>
/// What bootstrap, rejoin and forced recovery get from the operating system. They take time, threads, randomness and connections only from here, and always
/// resume on the captured synchronization context. So the simulation runs them on one thread, and a seed decides the run.
/// </summary>
internal interface IPlatform
{
    IFileSystem Files { get; }

    IClock Clock { get; }

    MemberClient Members { get; }

    /// <summary>Stands for <see cref="Task.Delay(TimeSpan, CancellationToken)"/>.</summary>
    Task DelayAsync(TimeSpan delay, CancellationToken stop);

    /// <summary>Stands for <see cref="Task.Run(Func{Task})"/>: the work may block on the disk.</summary>
    Task RunAsync(Func<Task> work);

    /// <summary>Creates the scheduler for a store that is opened without a node.</summary>
    IScheduler CreateScheduler();

    ulong RandomNumber();

    ReadOnlyMemory<byte> NewClusterSecret();

    /// <inheritdoc cref="SecretFile.Read"/>
    ReadOnlyMemory<byte> ReadSecret(string path);

    /// <summary>Finds out whether the data directory is a clone (<see cref="CloneDetection"/>).</summary>
    OriginFile ExamineOrigin();

    /// <summary>Writes the <see cref="OriginalMark"/>.</summary>
    void MarkAsOriginal();

    /// <summary>Returns why other nodes could not reach this one at an address, or an empty string.</summary>
    Task<string> FaultOfAsync(HostPort address);

    /// <summary>Ends the process. The call returns before that.</summary>
    void Fatal(Exception cause);
}
