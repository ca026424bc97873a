using System.Buffers.Binary;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Applies writes to a store as a replica does, without a cluster.</summary>
internal static class AppliedWrites
{
    public static PartitionStateMachine.Outcome ApplyWrite(
        this PartitionStore store, ulong ticks, IdempotencyId id, WriteOperation[] operations, byte[]? note = null) =>
        store.ApplyEntry([.. PayloadOf(ticks, id, operations), .. note ?? []]);

    public static byte[] PayloadOf(ulong ticks, IdempotencyId id, WriteOperation[] operations)
    {
        var request = new ByteBuffer();
        WriteRequest.Encode(request, WriteMode.Strong, operations);
        var encoded = WriteRequestView.Decode(request.Written).Operations;
        var payload = new byte[EntryOperations.Start + EntryId.SizeFor(id.Encoded.Span) + encoded.Length];
        new EntryHeader(EntryKind.Write, false, new NodeId(1), ticks).Write(payload);
        if (!id.IsNone) new EntryId(id.Encoded.Span, StableHash.Of(encoded)).Write(payload);
        var start = EntryOperations.StartOf(payload);
        BinaryPrimitives.WriteUInt16LittleEndian(payload.AsSpan(start - sizeof(ushort)), (ushort)operations.Length);
        encoded.CopyTo(payload.AsSpan(start));
        WriteOperationView.MakeExpiriesAbsolute(payload.AsSpan(start), (long)(ticks >> 16));
        return payload;
    }

    public static PartitionStateMachine.Outcome ApplyEntry(this PartitionStore store, byte[] payload)
    {
        EntryCheck.IsWellFormed(payload).ShouldBeTrue();
        EntryCheck.UnknownOf(payload).ShouldBeNull();
        var index = store.Applied.Index.Next;
        if (PartitionStateMachine.TryApply(store, new Term(1), index, payload, false, null, null, out var outcome)) return outcome;
        var records = EntryKinds.Of(payload).RecordsFor(store, index, payload, isAwaited: false);
        records.Read(store);
        records.IsRead = true;
        PartitionStateMachine.TryApply(store, new Term(1), index, payload, false, records, null, out outcome).ShouldBeTrue();
        return outcome;
    }
}
