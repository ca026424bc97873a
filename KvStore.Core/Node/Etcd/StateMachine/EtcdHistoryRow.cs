using System.Buffers.Binary;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// What one entry did to the <see cref="EtcdKeys"/>. Each such entry has the next etcd revision, so revisions have no gaps, and a missing row is noticed.
/// <code>u64 log index, u8 1 = complete, then each change</code>
/// </summary>
/// <remarks>
/// History is on as soon as the system record 'h' exists. At feature level 3, that is a <see cref="RevisionState"/>. A row then
/// has one record for each of its parts, until a <see cref="EtcdHistoryTrimEntry"/> drops it. Below that level, 'h' is the newest
/// row. The next change moves it to one of <see cref="Slots"/> keys, where it expires after <see cref="SlotMs"/>.
/// </remarks>
/// <param name="Changes">Null if they were too large to keep. The history then does not reach back beyond this row.</param>
internal sealed record EtcdHistoryRow(LogIndex Index, List<HistoryChange>? Changes)
{
    public const int Slots = 100_000;

    public const long SlotMs = 3_600_000;

    /// <summary>The revision of an empty keyspace, as in etcd. Records from before the history count as written by it.</summary>
    public const long FirstRevision = 1;

    /// <summary>A part and the changes before it must fit into one reply.</summary>
    public const int MaxPartBytes = 12 << 20;

    public const int KeyBytes = 1 + sizeof(long) + sizeof(ushort);

    public static byte[] NewestKey { get; } = "h"u8.ToArray();

    /// <summary>The system record that has the revision of the last Compact call (u64).</summary>
    public static byte[] CompactedKey { get; } = "f"u8.ToArray();

    public static EtcdHistoryRow First { get; } = new(LogIndex.Zero, []);

    /// <summary>Returns a value for <see cref="CompactedKey"/>.</summary>
    public static byte[] CompactedAt(long revision)
    {
        var value = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(value, revision);
        return value;
    }

    public static byte[] KeyOf(long revision, int part = 0)
    {
        var key = new byte[KeyBytes];
        key[0] = (byte)'r';
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), revision);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(1 + sizeof(long)), (ushort)part);
        return key;
    }

    public static bool IsKeyOf(ReadOnlySpan<byte> key, long revision, int part) =>
        BinaryPrimitives.ReadInt64BigEndian(key[1..]) == revision && BinaryPrimitives.ReadUInt16BigEndian(key[(1 + sizeof(long))..]) == part;

    public static byte[] SlotKeyOf(long revision)
    {
        byte[] key = [.. NewestKey, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32BigEndian(key.AsSpan(1), (uint)(revision % Slots));
        return key;
    }

    /// <summary>Returns how many parts the row of a record has.</summary>
    public static int PartsOf(in RecordInfo info) => (int)Math.Max(1, info.Revisions.Version);

    public static KeyRevisions RevisionsOf(in KeyRevisions stored) => stored.IsNone ? new KeyRevisions(FirstRevision, FirstRevision, 1) : stored;

    /// <summary>
    /// Returns a live record as the history and etcd's clients see it. One that expires counts as absent, because no entry records its expiry.
    /// </summary>
    public static HistoryRecord? RecordOf(Revision revision, long expiresAtMs, in KeyRevisions stored, ulong lease, byte[]? value)
    {
        var (create, mod, version) = RevisionsOf(stored);
        return expiresAtMs != 0 ? null : new HistoryRecord(revision.ToWire(), create, mod, version, lease, value);
    }

    /// <param name="keys">The other changes are skipped without a copy.</param>
    public static EtcdHistoryRow Decode(ReadOnlySpan<byte> value, KeyRange keys)
    {
        var reader = new WireReader(value);
        return new EtcdHistoryRow(new LogIndex(reader.ReadUInt64()), reader.ReadBool() ? HistoryChange.DecodeWithin(ref reader, keys) : null);
    }

    public static bool IsComplete(ReadOnlySpan<byte> value) => value[sizeof(ulong)] == 1;

    public void Encode(ByteBuffer output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(Index.Value);
        writer.Bool(Changes is not null);
        foreach (var change in Changes ?? []) change.Encode(ref writer);
        writer.Complete();
    }

    public static void PutState(IRecordWriter store, in CommittedEntry entry, RevisionState state) =>
        store.PutSystem(entry.Version.Index, NewestKey, state.Encode(), new RecordInfo(entry.Revision, 0, IsTombstone: false));

    /// <summary>Moves the newest row to its slot, below feature level 3.</summary>
    public static void PutInSlot(IRecordWriter store, in CommittedEntry entry, long revision, byte[] row)
    {
        var expiring = new RecordInfo(entry.Revision, entry.TimeMs + SlotMs, IsTombstone: false);
        store.PutSystem(entry.Version.Index, SlotKeyOf(revision), row, expiring with { Revisions = new KeyRevisions(0, revision, 0) });
    }
}
