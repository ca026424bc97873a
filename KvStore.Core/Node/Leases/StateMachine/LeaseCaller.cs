using KvStore.Core.Node.Transport;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Leases.StateMachine;

/// <summary>
/// The sender of a write that uses a lease. The entry has its rights, so that all replicas judge it alike, whatever
/// tokens they know. It follows the operations, before any note:
/// <code>u8 2, string token, u8 count, that many bytes16 prefix</code>
/// </summary>
/// <param name="Token">Empty for an operator.</param>
/// <param name="Prefixes">Those that it may write. None allow all keys.</param>
internal sealed record LeaseCaller(string Token, IReadOnlyList<ReadOnlyMemory<byte>> Prefixes)
{
    /// <summary>A note begins with 0 or 1.</summary>
    private const byte Tag = 2;

    /// <summary>Returns null if the bytes behind an entry's operations name no caller.</summary>
    public static LeaseCaller? In(ReadOnlySpan<byte> trailer)
    {
        if (trailer is not [Tag, ..]) return null;
        var reader = new WireReader(trailer[1..]);
        var token = reader.ReadString();
        var prefixes = new ReadOnlyMemory<byte>[reader.ReadUInt8()];
        for (var i = 0; i < prefixes.Length; i++) prefixes[i] = reader.ReadBytes16().ToArray();
        return new LeaseCaller(token, prefixes);
    }

    /// <summary>Returns the rest of those bytes.</summary>
    /// <exception cref="WireException">The caller is malformed.</exception>
    public static ReadOnlySpan<byte> Behind(ReadOnlySpan<byte> trailer)
    {
        if (trailer is not [Tag, ..]) return trailer;
        var reader = new WireReader(trailer[1..]);
        reader.ReadString();
        for (int left = reader.ReadUInt8(); left > 0; left--) reader.ReadBytes16();
        return trailer[^(int)reader.Remaining..];
    }

    public bool MayWrite(byte[] key) =>
        Prefixes.Count == 0 || Prefixes.Any(prefix => key.AsSpan().StartsWith(prefix.Span));

    public byte[] Encode()
    {
        var buffer = new ByteBuffer();
        var writer = new WireWriter(buffer);
        writer.UInt8(Tag);
        writer.String(Token);
        writer.UInt8((byte)Prefixes.Count);
        foreach (var prefix in Prefixes) writer.Bytes16(prefix.Span);
        writer.Complete();
        return buffer.Written.ToArray();
    }
}
