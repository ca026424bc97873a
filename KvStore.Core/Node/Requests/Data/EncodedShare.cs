using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>One node's share of a page as it came, with a position. Its records are in key order.</summary>
internal sealed class EncodedShare : IDisposable
{
    private readonly PooledBytes _records;
    private int _at;

    private EncodedShare(PooledBytes records, ScanPage summary) => (_records, Summary) = (records, summary);

    /// <summary>The share without its records.</summary>
    public ScanPage Summary { get; }

    public bool IsAtEnd => _at == _records.Length;

    public ReadOnlyMemory<byte> Key => _records.Memory.Slice(_at + KeyAt, SizesOf(Rest[sizeof(uint)..]).Key);

    public int ValueBytes => (int)SizesOf(Rest[sizeof(uint)..]).Value;

    private static int KeyAt => ScanReply.SizeOf(keyAndValueBytes: 0, lease: 0);

    private ReadOnlySpan<byte> Rest => _records.Span[_at..];

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static EncodedShare Of(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var end = 0;
        for (; reader.ReadBytes32() is { IsEmpty: false } record; end = reader.Position)
        {
            var room = record.Length + sizeof(uint) - KeyAt;
            if (room < 0 || (SizesOf(record) is var (key, value) && (long)key + value > room))
                throw new WireException(WireError.Truncated, "a record ends before its value does");
        }

        var summary = ScanReply.Decode(body[end..]);
        if (summary is { More: true, Cursor.IsEmpty: true })
            throw new WireException(WireError.Malformed, "a share does not say where it has ended");
        return new EncodedShare(PooledBytes.CopyOf(body[..end]), summary);
    }

    /// <summary>Returns the encoded record with its length field, and moves to the next one.</summary>
    public ReadOnlyMemory<byte> Take()
    {
        var record = _records.Memory.Slice(_at, sizeof(uint) + BinaryPrimitives.ReadInt32LittleEndian(Rest));
        _at += record.Length;
        return record;
    }

    public void Dispose() => _records.Release();

    private static (ushort Key, uint Value) SizesOf(ReadOnlySpan<byte> record) => (
        BinaryPrimitives.ReadUInt16LittleEndian(record),
        BinaryPrimitives.ReadUInt32LittleEndian(record[sizeof(ushort)..]));
}
