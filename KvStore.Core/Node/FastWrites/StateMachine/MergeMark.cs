using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>
/// The high-water mark of a node's merged writes, kept as a system record of the partition. A detached write at or below the mark is a duplicate.
/// </summary>
internal static class MergeMark
{
    public static byte[] KeyOf(NodeId node) => [(byte)'m', (byte)(node.Value >> 8), (byte)node.Value];

    /// <summary>Returns the applied mark of a node, or 0 if there is none or it cannot be read. May block on the disk.</summary>
    public static ulong Of(PartitionStore store, NodeId node)
    {
        try
        {
            using var records = store.PinSystem();
            return records.TryGet(KeyOf(node), includeOverlay: false, out _, out var value) ? TimeIn(value) : 0;
        }
        catch (IOException corruption) when (corruption is CorruptionException or DiskException)
        {
            return 0;
        }
    }

    internal static ulong TimeIn(ReadOnlySpan<byte> value) => BinaryPrimitives.ReadUInt64LittleEndian(value);

    internal static byte[] ValueOf(ulong time)
    {
        var value = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(value, time);
        return value;
    }
}
