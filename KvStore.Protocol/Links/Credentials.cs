namespace KvStore.Protocol.Links;

/// <summary>What a caller needs, beside an address, to connect to the nodes of a secured cluster.</summary>
/// <param name="Cluster">The pin of the cluster key. The caller sends nothing to a server that has another key.</param>
/// <param name="Secret">The secret that authenticates the caller. Empty = anonymous.</param>
public sealed record Credentials(KeyPin Cluster, ReadOnlyMemory<byte> Secret)
{
    /// <summary>The credentials for the previous key, which some nodes may still have during a key rotation.</summary>
    public Credentials? Older { get; init; }

    /// <summary>The name in the connection string, or empty. It proves nothing.</summary>
    internal string TokenName { get; init; } = "";

    /// <summary>Returns the credentials for a server with this key, or null if it is no node of the cluster.</summary>
    public Credentials? For(KeyPin shown) => shown == Cluster ? this : Older?.For(shown);

    /// <summary>Leaves out the secret, which logs and messages must not show.</summary>
    public override string ToString() => $"credentials for {Cluster}";
}
