using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>
/// How long a node waits for another one. Each limit counts for one round trip, not for a whole exchange, and grows in proportion to a
/// replication.timeout above one second.
/// </summary>
/// <param name="ReplicationTimeoutMs">The setting.</param>
internal readonly record struct PeerTimeouts(int ReplicationTimeoutMs)
{
    /// <summary>For a connection that only finds out who answers at an address.</summary>
    public TimeSpan Probe => Scale(TimeSpan.FromSeconds(2));

    /// <summary>For a connection between two members.</summary>
    public TimeSpan Handshake => Scale(TimeSpan.FromMilliseconds(Limits.HandshakeTimeoutMs));

    /// <summary>For a request that the other node answers only after a <see cref="Probe"/> of its own, which has three round trips.</summary>
    public TimeSpan RequestWithProbe => 4 * Probe;

    /// <param name="usual">The limit for the default setting.</param>
    public TimeSpan Scale(TimeSpan usual) => usual * Math.Max(1, ReplicationTimeoutMs / 1000.0);
}
