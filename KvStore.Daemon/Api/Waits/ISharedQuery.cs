using KvStore.Daemon.Api.Routes;

namespace KvStore.Daemon.Api.Waits;

/// <summary>What a request waits for. Requests with equal ones share their reads.</summary>
/// <param name="Options">All that selects the records besides the prefix.</param>
internal readonly record struct QueryId(byte[] Prefix, bool IsKey, string Options)
{
    public bool Equals(QueryId other) =>
        IsKey == other.IsKey && Options == other.Options && Prefix.AsSpan().SequenceEqual(other.Prefix);

    public override int GetHashCode()
    {
        HashCode hash = default;
        hash.AddBytes(Prefix);
        hash.Add(Options);
        return hash.ToHashCode();
    }
}

/// <summary>Reads a key or a page for all requests that wait for it. Its reads and their rendering never overlap.</summary>
internal interface ISharedQuery
{
    QueryId Id { get; }

    /// <summary>The memory that it keeps between two reads.</summary>
    long RetainedBytes { get; }

    /// <summary>Reads with a quorum.</summary>
    ValueTask<TaggedRead> ReadAsync(NodeCalls calls);

    /// <summary>Drops what it keeps between two reads.</summary>
    void Forget();
}
