using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>A lease, as the primary of its partition knows it.</summary>
internal sealed record LeaseInfo
{
    /// <summary>The length at which <see cref="Value"/> is truncated.</summary>
    public const int ValueBytes = 1024;

    public required ulong Id { get; init; }

    public required ReadOnlyMemory<byte> Name { get; init; }

    public ulong TtlMs { get; init; }

    /// <summary>The time until the lease expires, unless it is renewed. After an outage, the primary waits a few seconds longer.</summary>
    public ulong RemainingMs { get; init; }

    /// <summary>How many records are attached to it.</summary>
    public ushort Keys { get; init; }

    /// <summary>The fencing token, if the record under the lease's name is attached to it, as that of a lock is. Otherwise 0.</summary>
    public ulong Fence { get; init; }

    /// <summary>The first <see cref="ValueBytes"/> of that record's value. For a lock, it names the holder.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>The name of the token that granted it, or empty.</summary>
    internal string Owner { get; init; } = "";

    /// <summary>Whether that record is a lock, and not a registration. False below feature level 8.</summary>
    internal bool IsLock { get; init; }
}

/// <summary>
/// A page of the leases of a partition.
/// <code>u64 next id, list, each: u64 id, bytes16 name, u64 ttl ms, u64 remaining ms, u16 keys, u64 fencing token,
/// bytes16 value, string token, u8 1 = a lock</code>
/// </summary>
/// <param name="Next">The id at which the next page begins. 0 = this is the last page.</param>
internal sealed record LeasesReply(ulong Next, IReadOnlyList<LeaseInfo> Leases)
{
    public const int MostLeases = 1_000;

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(Next);
        writer.List(Leases, static (ref WireWriter element, LeaseInfo lease) =>
        {
            element.UInt64(lease.Id);
            element.Bytes16(lease.Name.Span);
            element.UInt64(lease.TtlMs);
            element.UInt64(lease.RemainingMs);
            element.UInt16(lease.Keys);
            element.UInt64(lease.Fence);
            element.Bytes16(lease.Value.Span);
            element.String(lease.Owner);
            element.Bool(lease.IsLock);
        });
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static LeasesReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new LeasesReply(reader.ReadUInt64(), reader.ReadList(ReadLease, MostLeases));
    }

    private static LeaseInfo ReadLease(ref WireReader element) => new()
    {
        Id = element.ReadUInt64(),
        Name = element.ReadBytes16().ToArray(),
        TtlMs = element.ReadUInt64(),
        RemainingMs = element.ReadUInt64(),
        Keys = element.ReadUInt16(),
        Fence = element.ReadUInt64(),
        Value = element.ReadBytes16().ToArray(),
        Owner = element.ReadString(),
        IsLock = element.ReadUInt8() != 0,
    };
}
