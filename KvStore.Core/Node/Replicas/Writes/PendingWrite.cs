using System.Buffers;
using System.Buffers.Binary;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>The result of a write, in the terms of the error contract.</summary>
internal enum WriteVerdict : byte
{
    /// <summary>The write took effect, at the requested level.</summary>
    Applied,

    /// <summary>The write was committed, but an operation failed (<see cref="WriteEnd.Failure"/>). It never has an effect.</summary>
    ConditionFailed,

    /// <summary>Refused before it had an index: this node is not the leader.</summary>
    NotPrimary,

    /// <summary>Refused before it had an index: a queue or a quota is full.</summary>
    Overloaded,

    /// <summary>Refused before it had an index: earlier writes wait for a majority without success.</summary>
    NoMajority,

    /// <summary>Refused without a leader: it has a time to live, and this node has not compared its clock with others since it started.</summary>
    TimeUnknown,

    /// <summary>Refused before it had an index: it grants a lease, and the partition has as many as it may.</summary>
    TooManyLeases,

    /// <summary>Refused before it had an index: it has a time to live, and its key has a history.</summary>
    ExpiryInHistory,

    /// <summary>Refused before it had an index: no space.</summary>
    DiskFull,

    /// <summary>Refused before it had an index: its deadline had passed.</summary>
    Expired,

    /// <summary>Refused before it had an index: the node is stopping.</summary>
    ShuttingDown,

    /// <summary>Refused before it had an index: the answer needs a record that cannot be read (<see cref="PendingWrite.Records"/>).</summary>
    Corrupt,

    /// <summary>Its index was committed with an entry of another term. It never has an effect.</summary>
    Superseded,

    /// <summary>
    /// Committed, but the time of its idempotency id was over (<see cref="WriteEnd.Revision"/> has the log's). Earlier attempts may have had an effect.
    /// </summary>
    IdExpired,

    /// <summary>Committed, but its idempotency id belongs to another request. It never has an effect.</summary>
    IdReused,

    /// <summary>Committed. No write with this idempotency id has had an effect, and none ever will.</summary>
    IdCancelled,

    /// <summary>Committed, but a client had asked for the outcome before. It never has an effect.</summary>
    IdTooLate,

    /// <summary>It has an index, but no result came in time.</summary>
    Unknown,

    /// <summary>It has an index, and this node does not learn what the next leader decided about it.</summary>
    TakenOver,

    /// <summary>Refused before it had an index: its idempotency id is long-lived, and the partition's ids are at their limit.</summary>
    TooManyIds,

    /// <summary>Refused before it had an index: see <see cref="ClusterTime.IsTtlInDoubt"/>.</summary>
    ClocksDisagree,
}

/// <summary>The result of a write, for its sender.</summary>
/// <param name="FailedAt">The operation whose condition was not true.</param>
internal readonly record struct WriteEnd(WriteVerdict Verdict, Revision Revision, bool Existed, NodeList AckedBy, NodeId Leader, int FailedAt = 0)
{
    /// <inheritdoc cref="PartitionStateMachine.Outcome.Failure"/>
    public OperationFailure Failure { get; init; }

    /// <inheritdoc cref="PartitionStateMachine.Outcome.Results"/>
    public ReturnedValues[]? Results { get; init; }

    /// <inheritdoc cref="PartitionStateMachine.Outcome.EtcdRevision"/>
    public long EtcdRevision { get; init; }

    /// <summary>Set if the verdict is <see cref="WriteVerdict.Overloaded"/>.</summary>
    internal OverloadCause? Cause { get; private init; }

    internal static WriteEnd Overloaded(OverloadCause cause) => Refused(WriteVerdict.Overloaded) with { Cause = cause };

    public static WriteEnd Refused(WriteVerdict verdict, NodeId leader = default) => new(verdict, Revision.None, false, default, leader);
}

/// <summary>
/// Receives the result of a write. Called exactly once, on the shard's thread, so it must not block. From then on it owns the operation, and releases
/// it.
/// </summary>
internal interface IWriteCompletion
{
    void Complete(PendingWrite write, in WriteEnd end);
}

/// <summary>
/// One write on its way through a shard: the log entry, and its completion. The leader fills in the header of the entry. The coordinator owns the write
/// until it is posted to a shard, and the shard until it is completed.
/// </summary>
internal sealed class PendingWrite
{
    /// <summary>Larger arrays do not come from the pool, because the pool's arrays may be twice as large as necessary, and stay in memory.</summary>
    private const int MaxRentedBytes = 1 << 20;

    private readonly byte[] _array;
    private readonly bool _isRented;

    /// <param name="entryLength">Bytes of the entry, which the caller then writes to <see cref="Payload"/>.</param>
    public PendingWrite(int entryLength)
    {
        EntryLength = entryLength;
        _isRented = entryLength <= MaxRentedBytes;
        _array = _isRented ? ArrayPool<byte>.Shared.Rent(entryLength) : WalWriteBuffer.NewLarge(entryLength);

        // The array may hold anything, and the header is looked at before the leader fills it in.
        Payload[..Math.Min(entryLength, EntryHeader.Size)].Clear();
    }

    public required PartitionId Partition { get; init; }

    public required bool Fast { get; init; }

    /// <summary>Whether it writes system records.</summary>
    public bool IsSystem { get; init; }

    /// <summary>Whether it renews a lease, and otherwise only checks conditions. Flush and compaction do not delay such a write.</summary>
    public bool IsRenewal { get; init; }

    /// <summary>Whether it must leave held locks alone. The etcd listener keeps etcd's rules instead.</summary>
    public bool SparesLocks { get; init; }

    /// <summary>Whether this node takes the write by itself, because it cannot reach a leader. Only a fast write can be detached.</summary>
    public bool IsDetached { get; init; }

    /// <summary>
    /// If the shard gets to the operation after this time (ns since boot), it drops it as not applied. If there is no result by this time, it answers
    /// unknown.
    /// </summary>
    public required long DeadlineNs { get; init; }

    public required IWriteCompletion Completion { get; init; }

    public int EntryLength { get; }

    /// <summary>The size of the <see cref="KeyHistoryNote"/> at the end of the entry, or 0.</summary>
    internal int NoteBytes { get; init; }

    /// <summary>The size of the <see cref="LeaseCaller"/> before the note, or 0.</summary>
    internal int CallerBytes { get; init; }

    internal Span<byte> Operations => Payload[EntryOperations.StartOf(Payload)..^(CallerBytes + NoteBytes)];

    /// <summary>When the leader gave it to the log (ns since boot).</summary>
    public long LoggedNs { get; internal set; }

    /// <summary>When the leader knew that a majority has it. This is set only for a strong write.</summary>
    public long ConfirmedNs { get; internal set; }

    /// <summary>Whether a fast delete found a record when the leader accepted it.</summary>
    public bool Existed { get; internal set; }

    /// <summary>Null if the write passes any overload, as renewals and the node's own writes do.</summary>
    internal WriteFlow? Flow { get; set; }

    /// <summary>The granted latch under which the write was computed, if it was.</summary>
    internal Latch? Latch { get; set; }

    /// <summary>The records of the deleted keys, if the tables had to be read for <see cref="Existed"/>.</summary>
    internal WriteRecords? Records { get; set; }

    /// <summary>Whether its client has been answered, although a thread still reads the tables for it.</summary>
    internal bool IsGivenUp { get; set; }

    /// <summary>
    /// The entry's payload. Its expiries are relative until the leader takes it. It must not change once it is in the log, because the log may have taken
    /// over the array of a large one.
    /// </summary>
    public Span<byte> Payload => _array.AsSpan(_isRented ? 0 : WalWriteBuffer.LargeDataAt, EntryLength);

    /// <summary>The array around a large payload; null if it is rented.</summary>
    internal byte[]? OwnArray => _isRented ? null : _array;

    /// <summary>Creates a strong write that this node makes itself.</summary>
    /// <param name="owner">The owner of the leases that it grants.</param>
    /// <param name="note">An encoded <see cref="KeyHistoryNote"/>, or nothing.</param>
    /// <param name="caller">An encoded <see cref="LeaseCaller"/>, or nothing.</param>
    internal static PendingWrite Of(
        ReadOnlySpan<WriteOperation> operations, PartitionId partition, bool isSystem, long deadlineNs, IWriteCompletion completion,
        string owner = "", ReadOnlySpan<byte> note = default, ReadOnlySpan<byte> caller = default)
    {
        var request = SpareBuffers.Rent();
        WriteRequest.Encode(request, WriteMode.Strong, operations);
        var encoded = LeaseRecords.WithOwner(WriteRequestView.Decode(request.Written), owner);
        var write = new PendingWrite(EntryOperations.Start + encoded.Length + caller.Length + note.Length)
        {
            CallerBytes = caller.Length,
            NoteBytes = note.Length,
            Partition = partition,
            Fast = false,
            IsSystem = isSystem,
            IsRenewal = operations is [{ Kind: WriteKind.Renew }],
            DeadlineNs = deadlineNs,
            Completion = completion,
        };
        BinaryPrimitives.WriteUInt16LittleEndian(write.Payload[EntryHeader.Size..], (ushort)operations.Length);
        encoded.CopyTo(write.Payload[EntryOperations.Start..]);
        caller.CopyTo(write.Payload[^(caller.Length + note.Length)..]);
        note.CopyTo(write.Payload[^note.Length..]);
        SpareBuffers.Return(request);
        return write;
    }

    /// <summary>Returns a rented array. The owner calls this once, after the last use.</summary>
    public void Release()
    {
        if (_isRented) ArrayPool<byte>.Shared.Return(_array);
    }
}
