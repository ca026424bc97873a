using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Cluster.Rollback;

/// <summary>
/// How much each other member has to remember. A node has every promise (vote, acknowledgement) in its log before it sends it, and tells how far
/// its log is durable. A later start that finds less of it has forgotten promises, and must not make new ones.
/// </summary>
/// <remarks>
/// File <c>peers</c>, little-endian: 8 bytes "KVDPEERS", for each member u16 node, u64 boot number, u64 LSN, then u64 XXH3-64 of all before.
/// It is a second line of defence: without it, only what was heard since the start counts. So a damaged one does not keep the node from starting.
/// </remarks>
internal sealed class PeerWatermarks(IFileSystem fileSystem, string directory, INodeLog log)
{
    public const string FileName = "peers";
    private const int EntrySize = 18;
    private const long SaveEveryNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private readonly SortedDictionary<NodeId, Mark> _marks = [];
    private bool _isChanged;
    private long _nextSaveNs;
    private int _isSaving;

    /// <param name="Boot">The start that was last let in.</param>
    /// <param name="Durable">The greatest LSN that was durable there, in whatever start.</param>
    /// <param name="HasForgotten">A later start was refused.</param>
    private readonly record struct Mark(ulong Boot, Lsn Durable, bool HasForgotten);

    public IFileSystem Files => fileSystem;

    public string Directory => directory;

    private static ReadOnlySpan<byte> Magic => "KVDPEERS"u8;

    /// <summary>Reads the file, if it is there.</summary>
    /// <exception cref="DiskException">It cannot be read.</exception>
    public static PeerWatermarks Open(IFileSystem fileSystem, string directory, INodeLog log)
    {
        var marks = new PeerWatermarks(fileSystem, directory, log);
        var path = Path.Combine(directory, FileName);
        if (fileSystem.FileExists(path) && !marks.TryDecode(SmallFile.Read(fileSystem, path)))
            log.Warn($"{path} is damaged: until the other nodes are heard, this one cannot tell whether they have forgotten anything");
        return marks;
    }

    /// <summary>Lets a start of a peer in, unless it has forgotten something. Any thread.</summary>
    /// <param name="peer">The caller.</param>
    /// <param name="boot">Of its start.</param>
    /// <param name="recovered">The last LSN that this start found in its log.</param>
    /// <param name="known">What it should have found at least.</param>
    public bool TryAdmit(NodeId peer, ulong boot, Lsn recovered, out Lsn known)
    {
        lock (_gate)
        {
            var mark = _marks.GetValueOrDefault(peer);
            known = mark.Durable;
            var isAdmitted = mark.Boot == boot || recovered >= mark.Durable;
            if (mark.Boot != boot) Set(peer, isAdmitted ? new Mark(boot, recovered, false) : mark with { HasForgotten = true });
            return isAdmitted;
        }
    }

    /// <summary>Why a start of a peer is not let in, for the operator. Null if it is. Any thread.</summary>
    public string? RefusalOf(NodeId peer, string name, ulong boot, Lsn recovered) => TryAdmit(peer, boot, recovered, out var known) ? null
        : $"{name} has forgotten what it promised: its log was durable up to LSN {known}, and this start found it up to {recovered}. An old copy of its data directory was started, or its disk lost what was synced";

    /// <summary>Whether this is the start of a peer that was last let in. Any thread.</summary>
    public bool HasAdmitted(NodeId peer, ulong boot)
    {
        lock (_gate) return _marks.TryGetValue(peer, out var mark) && mark.Boot == boot;
    }

    /// <summary>Whether any start of a peer was ever let in. Any thread.</summary>
    public bool Knows(NodeId peer)
    {
        lock (_gate) return _marks.ContainsKey(peer);
    }

    /// <summary>The greatest LSN that was durable on a peer. Zero if it was never admitted. Any thread.</summary>
    public Lsn DurableOf(NodeId peer)
    {
        lock (_gate) return _marks.GetValueOrDefault(peer).Durable;
    }

    /// <summary>For each peer, the start that was admitted last, and how far its log was durable. Any thread.</summary>
    public IReadOnlyList<(NodeId Peer, ulong Boot, Lsn Durable)> All()
    {
        lock (_gate) return [.. _marks.Select(mark => (mark.Key, mark.Value.Boot, mark.Value.Durable))];
    }

    /// <summary>A peer says how far its log is durable. Any thread.</summary>
    public void Hear(NodeId peer, ulong boot, Lsn durable)
    {
        lock (_gate)
        {
            if (_marks.TryGetValue(peer, out var mark) && mark.Boot == boot && durable > mark.Durable) Set(peer, mark with { Durable = durable });
        }
    }

    /// <summary>The last start of a peer was refused. Any thread.</summary>
    public bool HasForgotten(NodeId peer)
    {
        lock (_gate) return _marks.GetValueOrDefault(peer).HasForgotten;
    }

    /// <summary>
    /// Writes the file when there is anything new, but at most once a second. If all nodes are killed, and most of them start on copies of their
    /// directories that are older than that, the others notice.
    /// </summary>
    /// <param name="nowNs">The time since boot.</param>
    /// <param name="run">Runs something on a thread that may wait for the disk.</param>
    public void Tick(long nowNs, Action<Action> run)
    {
        if (!Volatile.Read(ref _isChanged) || nowNs < _nextSaveNs || Interlocked.Exchange(ref _isSaving, 1) != 0) return;
        _nextSaveNs = nowNs + SaveEveryNs;
        run(() =>
        {
            Volatile.Write(ref _isSaving, 0);
            Save();
        });
    }

    /// <summary>Writes the file, if there is anything new. Blocks on the disk. One thread at a time.</summary>
    public void Save()
    {
        byte[] bytes;
        lock (_gate)
        {
            if (!_isChanged) return;
            _isChanged = false;
            bytes = Encode();
        }

        try
        {
            SmallFile.Replace(fileSystem, Path.Combine(directory, FileName), bytes);
        }
        catch (DiskException e)
        {
            // The next one holds more. A disk that is broken stops the node through its log.
            log.Warn($"the file {FileName} could not be written: {e.Message}");
        }
    }

    internal byte[] Encode()
    {
        var bytes = new ByteBuffer();
        var writer = new WireWriter(bytes);
        writer.Bytes(Magic);
        foreach (var (peer, mark) in _marks)
        {
            writer.UInt16(peer.Value);
            writer.UInt64(mark.Boot);
            writer.UInt64(mark.Durable.Value);
        }

        writer.UInt64(0); // Seal puts the checksum here.
        writer.Complete();
        return SmallFile.Seal(bytes.Written.ToArray());
    }

    private bool TryDecode(ReadOnlySpan<byte> bytes)
    {
        if (!SmallFile.IsIntact(bytes, Magic)) return false;
        var reader = new WireReader(bytes[Magic.Length..^sizeof(ulong)]);
        if (reader.Remaining % EntrySize != 0) return false;
        while (reader.Remaining > 0)
        {
            var peer = new NodeId(reader.ReadUInt16());
            _marks[peer] = new Mark(reader.ReadUInt64(), new Lsn(reader.ReadUInt64()), HasForgotten: false);
        }

        return true;
    }

    private void Set(NodeId peer, Mark mark)
    {
        _marks[peer] = mark;
        _isChanged = true;
    }
}
