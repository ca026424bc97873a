using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>Carries the single requests of a <see cref="MemberClient"/>, each on a connection of its own. The simulation has its own transport.</summary>
internal interface IMemberTransport
{
    /// <summary>Performs the handshake with the process at an address, and closes the connection.</summary>
    /// <exception cref="KvException">The process refused, or did not answer.</exception>
    Task<HelloAck> ProbeAsync(string address, Hello hello, TimeSpan timeout, Credentials? credentials, CancellationToken stop);

    /// <summary>Sends one request, and returns the body of the reply.</summary>
    /// <param name="timeout">Applies to the connection, and then again to the reply.</param>
    /// <exception cref="KvException">The process refused, or did not answer.</exception>
    Task<byte[]> RequestAsync(
        string address, Hello hello, FrameType type, ReadOnlyMemory<byte> body, TimeSpan timeout, Credentials? credentials, CancellationToken stop);
}
