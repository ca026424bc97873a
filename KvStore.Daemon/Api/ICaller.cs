using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Listeners;

namespace KvStore.Daemon.Api;

/// <summary>For whom <see cref="NodeCalls"/> asks the node: a connection, or a read that several requests share.</summary>
internal interface ICaller
{
    /// <summary>Its position in the node's fair queues.</summary>
    ClientAddress Address { get; }

    /// <summary>Where it resumes after an answer.</summary>
    EventLoop Loop { get; }

    /// <summary>Takes the memory of the answers. It may be null while only polls run.</summary>
    MemoryReservation? Reservation { get; }

    /// <summary>Null if a response may outlive the caller's request.</summary>
    PooledMemory? Pooled { get; }

    bool AwaitsAnswer(bool isPoll);
}
