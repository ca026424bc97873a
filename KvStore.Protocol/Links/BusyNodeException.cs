namespace KvStore.Protocol.Links;

/// <summary>The server has sent a byte, and then closed the connection within the handshake.</summary>
internal sealed class BusyNodeException(Exception cause) : IOException("the node is too busy for a handshake", cause)
{
    /// <summary>
    /// A node sends this byte before it closes a connection that it has no time for. A proxy without a backend sends
    /// nothing. The byte is neither a whole TLS record nor a whole frame, so other clients see only the close.
    /// </summary>
    public static ReadOnlySpan<byte> Signal => [0x15];
}
