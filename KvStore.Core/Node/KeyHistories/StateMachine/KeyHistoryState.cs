using System.Buffers.Binary;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>
/// The size of a partition's key histories, as three u64. Trailing zeros after the first are left out.
/// </summary>
/// <param name="Bytes">All heads and changes.</param>
/// <param name="ManualBytes">The manual ones among them.</param>
/// <param name="LargeBytes">Each <see cref="LargeValue"/>. The other two sizes leave them out.</param>
internal readonly record struct KeyHistorySize(long Bytes, long ManualBytes, long LargeBytes)
{
    /// <param name="sign">1 adds the head with its changes, and -1 takes it away.</param>
    public KeyHistorySize With(KeyHistoryHead? head, int sign) => head is null ? this : new(
        Bytes + (sign * head.Bytes), ManualBytes + (head.IsManual ? sign * head.Bytes : 0),
        LargeBytes + (sign * head.LargeBytes));
}

/// <summary>
/// The two system records about all key histories of a partition: 'p' has its <see cref="HistoryPolicies"/>, and 'b'
/// their <see cref="KeyHistorySize"/>. The log decides which writes are recorded, so no primary can miss one for an outdated topology.
/// </summary>
internal static class KeyHistoryState
{
    public static byte[] BytesKey { get; } = "b"u8.ToArray();

    private static ReadOnlySpan<byte> PoliciesKey => "p"u8;

    extension(PartitionStore store)
    {
        /// <summary>The applied policies. Null until an entry has needed them.</summary>
        public HistoryPolicies? Policies { get => (HistoryPolicies?)store.Cached; set => store.Cached = value; }
    }

    /// <summary>Returns the policies for the entry that is being applied. Null if they must be read from the disk first.</summary>
    public static HistoryPolicies? PoliciesFor(PartitionStore store, EntryRecords? records) =>
        store.Policies ?? (store.Policies = records?.Policies ?? PoliciesOf(store, mayWait: false));

    /// <summary>Returns the applied policies. Null if that needs the disk, and the thread may not wait.</summary>
    public static HistoryPolicies? PoliciesOf(PartitionStore store, bool mayWait)
    {
        if (store.Policies is { } known) return known;
        using var system = store.PinSystem();
        return mayWait || system.FindInMemory(PoliciesKey, includeOverlay: false, out _, out _) != Lookup.NeedsDisk ? PoliciesIn(system) : null;
    }

    /// <summary>May block on the disk.</summary>
    public static HistoryPolicies PoliciesIn(in ReadView system)
    {
        if (!system.TryGet(PoliciesKey, includeOverlay: false, out _, out var value)) return HistoryPolicies.None;
        var reader = new WireReader(value);
        return HistoryPolicies.Decode(ref reader);
    }

    /// <summary>May block on the disk.</summary>
    public static KeyHistorySize SizeIn(in ReadView system) =>
        system.TryGet(BytesKey, includeOverlay: false, out _, out var value) ? SizeIn(value) : default;

    public static KeyHistorySize SizeIn(ReadOnlySpan<byte> value)
    {
        var reader = WireReader.OpenAtEnd(value);
        return new((long)reader.ReadUInt64(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64());
    }

    public static void Put(PartitionStore store, in CommittedEntry entry, HistoryPolicies policies)
    {
        var value = new ByteBuffer();
        var writer = new WireWriter(value);
        policies.Encode(ref writer);
        writer.Complete();
        Put(store, entry, PoliciesKey, value.Written);
        store.Policies = policies;
        store.KeyHistoryIndex = entry.Version.Index.Value;
    }

    public static void Put(IRecordWriter store, in CommittedEntry entry, KeyHistorySize size)
    {
        Span<byte> value = stackalloc byte[3 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(value, size.Bytes);
        BinaryPrimitives.WriteInt64LittleEndian(value[sizeof(long)..], size.ManualBytes);
        BinaryPrimitives.WriteInt64LittleEndian(value[(2 * sizeof(long))..], size.LargeBytes);
        var fields = size.LargeBytes != 0 ? 3 : size.ManualBytes != 0 ? 2 : 1;
        Put(store, entry, BytesKey, value[..(fields * sizeof(long))]);
    }

    /// <summary>No record of a key history expires, because an expiry that can shrink would uncover older records.</summary>
    /// <param name="value">Empty deletes the record.</param>
    public static void Put(IRecordWriter store, in CommittedEntry entry, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        store.PutSystem(entry.Version.Index, key, value, new RecordInfo(entry.Revision, 0, IsTombstone: value.IsEmpty));
}
