using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client.Listing;

/// <summary>A record of a listing.</summary>
/// <param name="LoadValue">Set if the value is not in memory, and <paramref name="Record"/> lacks it.</param>
internal readonly record struct ListedRecord(ScanRecord Record, Func<ReadOnlyMemory<byte>>? LoadValue = null);

/// <summary>Limits the memory of the records that wait until all partitions are listed. Any thread.</summary>
/// <param name="maxBytes">A record counts as it does in a watch.</param>
/// <param name="spill">Keeps the records beyond the limit elsewhere. Without it, they are an error.</param>
internal sealed class ListingMemory(long maxBytes, Func<List<ScanRecord>, IEnumerable<ListedRecord>>? spill = null)
{
    private long _bytes;

    /// <summary>What the user can do if the records exceed the limit.</summary>
    public string Advice { get; init; } = "";

    /// <summary>Returns the kept records, and the bytes that they take here.</summary>
    /// <exception cref="KvException">They exceed the limit.</exception>
    public (IEnumerable<ListedRecord> Records, long Bytes) Keep(List<ScanRecord> records)
    {
        var bytes = records.Sum(record => WatchCopy.BytesOf(record));
        if (Interlocked.Add(ref _bytes, bytes) <= maxBytes)
            return (records.Select(record => new ListedRecord(record)), bytes);
        Release(bytes);
        if (spill is not null) return (spill(records), 0);
        var message = $"the records take more than {maxBytes >> 20} MiB, which is too much to read at one moment";
        throw new KvException(KvError.TooLarge, message) { Advice = Advice };
    }

    public void Release(long bytes) => Interlocked.Add(ref _bytes, -bytes);
}
