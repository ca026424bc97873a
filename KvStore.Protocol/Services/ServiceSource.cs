using System.IO.Hashing;

namespace KvStore.Protocol.Services;

/// <summary>A prefix that a service watches, or a single key.</summary>
internal sealed record ServiceSource(byte[] Prefix, bool IsKey = false)
{
    /// <summary>Whether a change under the other prefix can change this source.</summary>
    public bool Overlaps(ReadOnlySpan<byte> other) =>
        Prefix.AsSpan().StartsWith(other) || (!IsKey && other.StartsWith(Prefix));

    public bool Contains(ReadOnlySpan<byte> key) => IsKey ? key.SequenceEqual(Prefix) : key.StartsWith(Prefix);

    public bool Equals(ServiceSource? other) => IsKey == other?.IsKey && Prefix.AsSpan().SequenceEqual(other.Prefix);

    public override int GetHashCode() => (int)XxHash3.HashToUInt64(Prefix);
}
