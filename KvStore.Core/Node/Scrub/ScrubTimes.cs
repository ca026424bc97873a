using System.Buffers;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Scrub;

/// <summary>When a partition was last scrubbed, in cluster time.</summary>
/// <param name="IsScrubbed">False if it has had no scrub since it came to this node at that time.</param>
internal readonly record struct ScrubTime(long SinceMs, bool IsScrubbed);

/// <summary>The scrub times of this node's partitions, which outlast restarts and changes of primary. One owner.</summary>
/// <remarks>
/// File <c>scrubs</c>: 8 bytes "KVDSCRUB", for each partition u16 id, u64 time and u8 1 = scrubbed, then u64 XXH3-64 of all before.
/// </remarks>
internal sealed class ScrubTimes(IFileSystem files, string path)
{
    public const string FileName = "scrubs";

    private const int EntryBytes = 11;

    private readonly SortedDictionary<PartitionId, ScrubTime> _times = [];
    private volatile bool _isSaving;
    private bool _isChanged;

    private static ReadOnlySpan<byte> Magic => "KVDSCRUB"u8;

    /// <summary>A missing or corrupt file has no times.</summary>
    /// <exception cref="DiskException">The file cannot be read.</exception>
    public static ScrubTimes Open(IFileSystem files, string directory)
    {
        var path = Path.Combine(directory, FileName);
        var times = new ScrubTimes(files, path);
        ReadOnlySpan<byte> bytes = files.FileExists(path) ? SmallFile.Read(files, path) : [];
        if (!SmallFile.IsIntact(bytes, Magic)) return times;
        var reader = new WireReader(bytes[Magic.Length..^sizeof(ulong)]);
        while (reader.Remaining >= EntryBytes)
        {
            var partition = new PartitionId(reader.ReadUInt16());
            times._times[partition] = new ScrubTime((long)reader.ReadUInt64(), reader.ReadUInt8() != 0);
        }

        return times;
    }

    /// <summary>Returns null for a time in the future, because then one of the two clocks is wrong.</summary>
    public ScrubTime? Find(PartitionId partition, long nowMs) =>
        _times.TryGetValue(partition, out var time) && time.SinceMs >= 0 && time.SinceMs <= nowMs ? time : null;

    public void OnScrubbed(PartitionId partition, long nowMs)
    {
        _times[partition] = new ScrubTime(nowMs, IsScrubbed: true);
        _isChanged = true;
    }

    /// <summary>Adds the partitions that have come to this node, and forgets those that have left.</summary>
    public void Follow(IReadOnlyList<PartitionId> held, long nowMs)
    {
        foreach (var partition in held) _isChanged |= _times.TryAdd(partition, new ScrubTime(nowMs, IsScrubbed: false));
        if (_times.Count == held.Count) return;
        foreach (var gone in _times.Keys.Except(held).ToList()) _isChanged |= _times.Remove(gone);
    }

    /// <summary>Writes the file, if anything is new.</summary>
    /// <param name="runOnDisk">Runs work that may block.</param>
    public void Save(Action<Action> runOnDisk)
    {
        if (!_isChanged || _isSaving) return;
        (_isChanged, _isSaving) = (false, true);
        var bytes = Encode();
        runOnDisk(() => Write(bytes));
    }

    internal byte[] Encode()
    {
        var bytes = new ArrayBufferWriter<byte>();
        var writer = new WireWriter(bytes);
        writer.Bytes(Magic);
        foreach (var (partition, time) in _times)
        {
            writer.UInt16(partition.Value);
            writer.UInt64((ulong)time.SinceMs);
            writer.Bool(time.IsScrubbed);
        }

        writer.UInt64(0); // Seal puts the checksum here.
        writer.Complete();
        return SmallFile.Seal(bytes.WrittenSpan.ToArray());
    }

    private void Write(byte[] bytes)
    {
        try
        {
            SmallFile.Replace(files, path, bytes);
        }
        catch (DiskException)
        {
            // Older times only cause earlier scrubs. A broken disk stops the node through its WAL.
        }

        _isSaving = false;
    }
}
