using KvStore.Core.Node.Transport;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>Why an operation of a committed write has failed. The numbers are stored with idempotency ids.</summary>
internal enum OperationFailure : byte
{
    Condition = 0,
    LeaseGone = 1,
    LeaseExists = 2,
    LeaseFull = 3,
    NotANumber = 4,
    Overflow = 5,
    PreviousTooLarge = 6,
    ExpiryInHistory = 7,
    BelowMin = 8,
    AboveMax = 9,
    LeaseDenied = 10,
    LockHeld = 11,
    Evicted = 12,
    Absent = 13,
    Leased = 14,
    KeptTooLarge = 15,
}

/// <summary>What one operation of a write returns. It is stored with the idempotency id: u16 position, u8 flags (1 sum, 2 previous), those fields.</summary>
/// <param name="Position">Of the operation in its write, from 0.</param>
internal readonly record struct ReturnedValues(int Position, long? Sum, byte[]? Previous)
{
    /// <summary>Returns the head, followed by the results.</summary>
    internal static byte[] Encode(ReadOnlySpan<byte> head, ReturnedValues[] results)
    {
        var buffer = new ByteBuffer();
        var writer = new WireWriter(buffer);
        writer.Bytes(head);
        foreach (var (position, sum, previous) in results)
        {
            writer.UInt16((ushort)position);
            writer.UInt8((byte)((sum is null ? 0 : 1) | (previous is null ? 0 : 2)));
            if (sum is { } number) writer.UInt64((ulong)number);
            if (previous is not null) writer.Bytes32(previous);
        }

        writer.Complete();
        return buffer.Written.ToArray();
    }

    /// <summary>Returns null if there are no bytes.</summary>
    internal static ReturnedValues[]? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty) return null;
        var results = new List<ReturnedValues>();
        for (var reader = new WireReader(bytes); reader.Remaining > 0;)
        {
            var (position, flags) = (reader.ReadUInt16(), reader.ReadUInt8());
            var sum = (flags & 1) != 0 ? (long)reader.ReadUInt64() : (long?)null;
            results.Add(new ReturnedValues(position, sum, (flags & 2) != 0 ? reader.ReadBytes32().ToArray() : null));
        }

        return [.. results];
    }
}
