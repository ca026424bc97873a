using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Conversion;

/// <summary>The data directory of one member of format 0. Tables and manifest have today's format. Nothing here writes.</summary>
internal sealed class Format0Node : IDisposable
{
    private readonly Dictionary<PartitionId, Format0Log> _logs = [];

    /// <exception cref="CorruptionException">The manifest is corrupt or missing.</exception>
    /// <exception cref="DiskException">It cannot be read.</exception>
    public Format0Node(IFileSystem fs, string directory, Format0Member member)
    {
        Member = member;
        StoreDirectory = Path.Combine(directory, DataDirectoryInspection.StoreName);
        Manifest = ManifestLog.Read(fs, StoreDirectory, CurrentFile.Read(fs, StoreDirectory));
        Wal = new Format0Wal(fs, Path.Combine(directory, DataDirectoryInspection.LogName), member.Incarnation);
    }

    public Format0Member Member { get; }

    public string StoreDirectory { get; }

    public ManifestState Manifest { get; }

    public Format0Wal Wal { get; }

    /// <summary>If set, the logs end at this corruption, and may lack entries that the node has acknowledged.</summary>
    public CorruptionException? LogCorruption { get; private set; }

    /// <summary>The log of a partition of the manifest, after <see cref="ReadLogs"/>.</summary>
    public Format0Log LogOf(PartitionId partition) => _logs[partition];

    /// <param name="appliedEverywhere">See <see cref="Format0Log"/>.</param>
    public void ReadLogs(Func<PartitionId, LogIndex> appliedEverywhere)
    {
        foreach (var partition in Manifest.Partitions.Keys) _logs.Add(partition, new Format0Log(appliedEverywhere(partition)));
        try
        {
            Wal.Replay(OnRecord);
        }
        catch (IOException failure) when (CorruptionException.Of(failure) is { } corruption)
        {
            LogCorruption = corruption;
        }

        foreach (var (partition, log) in _logs) log.Finish(Manifest.Partitions[partition].Applied);
    }

    public void Dispose() => Wal.Dispose();

    /// <summary>Hard states do not matter: the recorded commit index lags, and an election would not look at it either.</summary>
    private void OnRecord(in WalRecordHeader record, WalAddress address, ReadOnlySpan<byte> payload)
    {
        if (record.Type is not (WalRecordType.Entry or WalRecordType.Truncate or WalRecordType.AppliedSnapshot)) return;
        if (payload.Length < RecordPayload.MinimumBytes(record.Type) || !_logs.TryGetValue(record.Partition, out var log))
            throw new CorruptionException(Wal.PathOf(address), address.Offset, "a record is too short, or the manifest lacks its partition");
        var first = RecordPayload.Number(payload, 0);
        if (record.Type == WalRecordType.Truncate) log.Truncate(new LogIndex(first));
        else if (record.Type == WalRecordType.AppliedSnapshot) log.RestartAfter(new LogIndex(first), new Term(RecordPayload.Number(payload, 1)));
        else
        {
            var isFast = Format0Entry.IsFastWriteOf(payload[WalRecordHeader.EntryPrefixBytes..], Member.Id);
            log.Append(RecordPayload.EntryIndex(payload), new Format0LogEntry(new Term(first), address, payload.Length, isFast));
        }
    }
}
