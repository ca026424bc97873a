using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Backup.Requests;

/// <summary>One pinned state of a partition, which a client reads part by part. One thread at a time.</summary>
/// <param name="since">Exports only the changes after this entry. Zero exports all records.</param>
/// <param name="timeMs">The time at which the state was pinned. It decides which records have expired.</param>
internal sealed class Export(ulong id, LocalReplica from, PinnedState pinned, LogIndex since, long timeMs) : IDisposable
{
    /// <summary>
    /// The size of a part, unless its first record is larger. Records that are left out count, too: otherwise a part
    /// could take longer than its reader waits.
    /// </summary>
    private const int PartBytes = 1 << 20;

    private PinnedRecords? _records;

    public ulong Id => id;

    public LocalReplica From => from;

    public PinnedState Pinned => pinned;

    public bool IsIncremental => since != LogIndex.Zero;

    public long TimeMs => timeMs;

    /// <summary>The latch under which a cut has pinned the state.</summary>
    public Latch? Latch { get; set; }

    /// <summary>Whether the client of the cut is still connected.</summary>
    public Func<bool> IsWanted { get; set; } = static () => true;

    /// <summary>The client's host, once it reads the export. Until then, the export waits.</summary>
    public ulong? Reader { get; set; }

    public uint Sent { get; private set; }

    public long PinnedNs { get; init; }

    public long LastNs { get; set; }

    /// <summary>Reads one part, and returns whether more records follow. It may wait for the disk.</summary>
    public bool Read(ByteBuffer part)
    {
        try
        {
            Sent++;
            return Read(_records ??= pinned.OpenUserRecords(since), part);
        }
        catch (IOException cause) when (CorruptionException.Of(cause) is { } corruption)
        {
            // Another replica must lead the partition. The next export then reads that one, and this one is repaired.
            from.Store.Report(corruption);
            throw;
        }
    }

    public void Dispose()
    {
        _records?.Dispose();
        pinned.Dispose();
    }

    private bool Read(PinnedRecords records, ByteBuffer part)
    {
        var writer = new WireWriter(part);
        for (long bytes = 0; !records.IsAtEnd; records.Next())
        {
            var size = SnapshotRecord.HeadBytes + records.Key.Length + records.ValueBytes;
            if (bytes > 0 && bytes + size > PartBytes) break;
            bytes += size;
            var info = records.Info;

            // The timestamp would not do, because a merged write keeps its old one.
            if (IsIncremental && records.Cursor.Index <= since) continue;

            // A restored record would outlive its lease or rollout. An increment must also hide the key's older value.
            var isAbsent = info.IsDead(timeMs) || info.Lease != 0 || TurnKey.Contains(records.Key);
            if (isAbsent && !IsIncremental) continue;
            new SnapshotRecord
            {
                Key = records.Key,
                Value = isAbsent ? [] : records.Value,
                WrittenAtMs = (ulong)info.Revision.Timestamp.WallMs,
                ExpiresAtMs = isAbsent ? 0 : (ulong)info.ExpiresAtMs,
                IsDeletion = isAbsent,
            }.Write(ref writer);
        }

        writer.Complete();
        return !records.IsAtEnd;
    }
}
