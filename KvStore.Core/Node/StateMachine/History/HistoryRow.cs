using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine.History;

/// <summary>
/// What one entry did to the <see cref="EtcdKeys"/>. Each such entry has the next etcd revision, so revisions have no gaps, and a missing row is noticed.
/// <code>u64 log index, u8 1 = complete, then each change</code>
/// </summary>
/// <remarks>
/// The newest row is the system record 'h', which never expires. History is on as soon as that record exists. The next change moves the row to one of
/// <see cref="Slots"/> keys, where it stays for <see cref="RetentionMs"/>, until the slot is used again, or until a
/// <see cref="HistoryTrimEntry"/> drops it. So a watch can begin at the current revision however old that is.
/// The header of each record has its revision as <see cref="KeyRevisions.Mod"/>.
/// </remarks>
/// <param name="Changes">Null if they were too large to keep. The history then does not reach back beyond this row.</param>
internal sealed record HistoryRow(LogIndex Index, List<HistoryChange>? Changes)
{
    public const int Slots = 100_000;

    public const long RetentionMs = 3_600_000;

    /// <summary>The revision of an empty keyspace, as in etcd. Records from before the history count as written by it.</summary>
    public const long FirstRevision = 1;

    public static byte[] NewestKey { get; } = "h"u8.ToArray();

    /// <summary>The system record that has the revision of the last Compact call (u64).</summary>
    public static byte[] CompactedKey { get; } = "f"u8.ToArray();

    public static HistoryRow First { get; } = new(LogIndex.Zero, []);

    public static byte[] KeyOf(long revision)
    {
        byte[] key = [.. NewestKey, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32BigEndian(key.AsSpan(1), (uint)(revision % Slots));
        return key;
    }

    public static KeyRevisions RevisionsOf(in KeyRevisions stored) => stored.IsNone ? new KeyRevisions(FirstRevision, FirstRevision, 1) : stored;

    /// <summary>
    /// Returns a live record as the history and etcd's clients see it. One that expires counts as absent, because no entry records its expiry.
    /// </summary>
    public static HistoryRecord? RecordOf(Revision revision, long expiresAtMs, in KeyRevisions stored, ulong lease, byte[]? value)
    {
        var (create, mod, version) = RevisionsOf(stored);
        return expiresAtMs != 0 ? null : new HistoryRecord(revision.ToWire(), create, mod, version, lease, value);
    }

    public static HistoryRow Decode(ReadOnlySpan<byte> value)
    {
        var reader = new WireReader(value);
        return new HistoryRow(new LogIndex(reader.ReadUInt64()), reader.ReadBool() ? HistoryChange.DecodeAll(ref reader) : null);
    }

    public void Encode(ByteBuffer output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(Index.Value);
        writer.Bool(Changes is not null);
        foreach (var change in Changes ?? []) change.Encode(ref writer);
        writer.Complete();
    }

    /// <summary>Stores a row in its slot.</summary>
    /// <param name="encoded">Empty drops the row.</param>
    public static void PutOlder(PartitionStore store, in CommittedEntry entry, long revision, ReadOnlySpan<byte> encoded) =>
        store.PutSystem(entry.Version.Index, KeyOf(revision), encoded, InfoOf(entry, revision, (long)(entry.LogTime >> 16) + RetentionMs));

    public void PutNewest(PartitionStore store, in CommittedEntry entry, long revision)
    {
        var row = SpareBuffers.Rent();
        Encode(row);
        store.PutSystem(entry.Version.Index, NewestKey, row.Written, InfoOf(entry, revision, expiresAtMs: 0));
        SpareBuffers.Return(row);
    }

    private static RecordInfo InfoOf(in CommittedEntry entry, long revision, long expiresAtMs) =>
        new(entry.Revision, expiresAtMs, IsTombstone: false) { Revisions = new KeyRevisions(0, revision, 0) };
}
