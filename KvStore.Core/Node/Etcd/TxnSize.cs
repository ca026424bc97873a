using KvStore.Core.Storage;

namespace KvStore.Core.Node.Etcd;

/// <summary>
/// Counts the comparisons and operations of an encoded TxnRequest. Each may take two bytes there, and a hundred when it is decoded, so their limit must
/// apply before that.
/// </summary>
internal static class TxnSize
{
    /// <summary>The comparisons and operations of all levels together.</summary>
    public const int MaxOperations = 4096;

    private const int MaxDepth = 32;
    private const ulong CompareTag = (1 << 3) | 2, SuccessTag = (2 << 3) | 2, FailureTag = (3 << 3) | 2, NestedTag = (4 << 3) | 2;

    /// <exception cref="EtcdException">The transaction has too many operations or levels, or is malformed.</exception>
    public static void Check(ReadOnlySpan<byte> txn) => Count(txn, counted: 0, depth: 0);

    private static int Count(ReadOnlySpan<byte> txn, int counted, int depth)
    {
        while (!txn.IsEmpty)
        {
            var tag = TakeField(ref txn, out var operation);
            if (tag is not (CompareTag or SuccessTag or FailureTag)) continue;
            if (++counted > MaxOperations || depth > MaxDepth) throw EtcdException.TooManyOperations;
            while (tag != CompareTag && !operation.IsEmpty)
                if (TakeField(ref operation, out var nested) == NestedTag) counted = Count(nested, counted, depth + 1);
        }

        return counted;
    }

    /// <summary>Returns the tag of the first field of a message, and cuts that field off.</summary>
    private static ulong TakeField(ref ReadOnlySpan<byte> message, out ReadOnlySpan<byte> content)
    {
        var (at, length) = (0, 0UL);
        var isField = Varint.TryRead(message, ref at, out var tag) && (tag & 7) switch
        {
            0 => Varint.TryRead(message, ref at, out _),
            1 => (length = sizeof(long)) > 0,
            2 => Varint.TryRead(message, ref at, out length),
            5 => (length = sizeof(int)) > 0,
            _ => false,
        };
        if (!isField || tag > uint.MaxValue || length > (ulong)(message.Length - at))
            throw new EtcdException(GrpcCode.Internal, "grpc: error unmarshalling request: the transaction is malformed");
        content = message.Slice(at, (int)length);
        message = message[(at + (int)length)..];
        return tag;
    }
}
