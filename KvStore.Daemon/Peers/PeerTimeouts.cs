using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The timeouts between nodes. Each covers one round trip, not a whole exchange, and grows in proportion to a replication.timeout above one second.
/// </summary>
/// <param name="ReplicationTimeoutMs">The setting.</param>
internal readonly record struct PeerTimeouts(int ReplicationTimeoutMs)
{
    /// <summary>The timeout of a connection that only finds out which node answers at an address.</summary>
    public TimeSpan Probe => Scale(TimeSpan.FromSeconds(2));

    /// <summary>The timeout of a handshake between two members.</summary>
    public TimeSpan Handshake => Scale(TimeSpan.FromMilliseconds(Limits.HandshakeTimeoutMs));

    /// <summary>The timeout of a request that the other node answers after a <see cref="Probe"/> of its own, which has three round trips.</summary>
    public TimeSpan RequestWithProbe => 4 * Probe;

    /// <param name="usual">The limit for the default setting.</param>
    public TimeSpan Scale(TimeSpan usual) => usual * Math.Max(1, ReplicationTimeoutMs / 1000.0);
}
