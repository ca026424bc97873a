using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Cluster.OldCopies;

/// <summary>
/// The WAL position that each peer must recover when it restarts. A node writes every vote and acknowledgement to its WAL before it sends it, and reports in
/// heartbeats how far its WAL is durable. A later start that recovers less has lost acknowledged state, and must not take part.
/// </summary>
/// <remarks>
/// The file <c>peers</c> is little-endian: 8 bytes "KVDPEERS", for each member u16 node, u64 boot number and u64 LSN, then u64 XXH3-64 of all that. It is a
/// second line of defence: without it, only the heartbeats since this node's start count. So a corrupt file does not prevent the start.
///
/// Replacing a file each second would wear the disk. So new LSNs are written in place, in turn to this file and to a second one. A torn write leaves
/// the other file intact.
/// </remarks>
internal sealed class PeerWatermarks(IFileSystem fileSystem, string directory, INodeLog log)
{
    public const string FileName = "peers";
    private const int EntrySize = 18;
    private const long SaveEveryNs = 1_000_000_000;

    public static readonly string[] FileNames = [FileName, "peers.2"];

    private readonly Lock _gate = new();
    private readonly SortedDictionary<NodeId, Mark> _marks = [];
    private bool _isChanged;
    private long _nextSaveNs;
    private int _isSaving;

    /// <summary>The file that is overwritten next. Null unless both are intact, and differ from the marks only in their LSNs.</summary>
    private int? _nextFile;

    /// <param name="Boot">The start that was admitted last.</param>
    /// <param name="Durable">The greatest LSN that was durable on the peer, in any start.</param>
    /// <param name="HasForgotten">Whether a later start was refused.</param>
    private readonly record struct Mark(ulong Boot, Lsn Durable, bool HasForgotten);

    public IFileSystem Files => fileSystem;

    public string Directory => directory;

    private static ReadOnlySpan<byte> Magic => "KVDPEERS"u8;

    /// <summary>Reads the files that are there.</summary>
    /// <exception cref="DiskException">It cannot be read.</exception>
    public static PeerWatermarks Open(IFileSystem fileSystem, string directory, INodeLog log)
    {
        var marks = new PeerWatermarks(fileSystem, directory, log);
        var paths = FileNames.Select(name => Path.Combine(directory, name)).Where(fileSystem.FileExists).ToList();
        var intact = paths.FindAll(path => marks.TryDecode(SmallFile.Read(fileSystem, path)));
        if (paths.Count > 0 && intact.Count == 0)
            log.Warn($"{paths[0]} is corrupt: until its peers send heartbeats, this node cannot detect that one of them has lost acknowledged state");
        return marks;
    }

    /// <summary>Admits a start of a peer unless it has lost acknowledged state. Any thread.</summary>
    /// <param name="boot">The boot number of the start.</param>
    /// <param name="recovered">The last LSN that this start found in its log.</param>
    /// <param name="known">The least LSN that it should have recovered.</param>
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

    /// <summary>Admits a start of a peer and returns null, or returns the reason for its refusal. Any thread.</summary>
    public string? RefusalOf(NodeId peer, string name, ulong boot, Lsn recovered) => TryAdmit(peer, boot, recovered, out var known) ? null
        : $"{name} has lost acknowledged state: its WAL was durable up to LSN {known}, but this start recovered it only up to {recovered}. "
            + "It runs on an old copy of its data directory, or its disk lost synced writes";

    /// <summary>Whether this is the peer's start that was admitted last. Any thread.</summary>
    public bool HasAdmitted(NodeId peer, ulong boot)
    {
        lock (_gate) return _marks.TryGetValue(peer, out var mark) && mark.Boot == boot;
    }

    /// <summary>Whether any start of the peer was ever admitted. Any thread.</summary>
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

    /// <summary>Records how far a peer's WAL is durable. Any thread.</summary>
    public void Advance(NodeId peer, ulong boot, Lsn durable)
    {
        lock (_gate)
        {
            if (_marks.TryGetValue(peer, out var mark) && mark.Boot == boot && durable > mark.Durable) Set(peer, mark with { Durable = durable });
        }
    }

    /// <summary>Whether the peer's last start was refused. Any thread.</summary>
    public bool HasForgotten(NodeId peer)
    {
        lock (_gate) return _marks.GetValueOrDefault(peer).HasForgotten;
    }

    /// <summary>
    /// Writes the file when there is anything new, but at most once a second. If all nodes are killed, and most of them start on copies of their
    /// directories that are older than that, the others notice.
    /// </summary>
    /// <param name="nowNs">The time since boot.</param>
    /// <param name="run">Runs work on a thread that may block on the disk.</param>
    public void Tick(long nowNs, Action<Action> run)
    {
        if (!Volatile.Read(ref _isChanged) || nowNs < _nextSaveNs || Interlocked.Exchange(ref _isSaving, 1) != 0) return;
        _nextSaveNs = nowNs + SaveEveryNs;
        run(() =>
        {
            Volatile.Write(ref _isSaving, 0);
            Save(mayOverwrite: true);
        });
    }

    /// <summary>Writes what is new. Blocks on the disk. One thread at a time.</summary>
    /// <param name="mayOverwrite">Whether one file is enough. A stop replaces both, so that either is enough for the next start.</param>
    public void Save(bool mayOverwrite = false)
    {
        byte[] bytes;
        int? overwritten;
        lock (_gate)
        {
            if (!_isChanged && (mayOverwrite || _nextFile is null)) return;
            _isChanged = false;
            bytes = Encode();
            overwritten = mayOverwrite ? _nextFile : null;
            _nextFile = overwritten == 0 ? 1 : 0;
        }

        try
        {
            if (overwritten is { } one) SmallFile.Overwrite(fileSystem, Path.Combine(directory, FileNames[one]), bytes);
            else foreach (var name in FileNames) SmallFile.Replace(fileSystem, Path.Combine(directory, name), bytes);
        }
        catch (DiskException e)
        {
            lock (_gate) _nextFile = null;

            // The next write includes this one's content. A broken disk stops the node through its WAL.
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
            var mark = new Mark(reader.ReadUInt64(), new Lsn(reader.ReadUInt64()), HasForgotten: false);
            if (!_marks.TryGetValue(peer, out var known) || mark.Durable > known.Durable) _marks[peer] = mark;
        }

        return true;
    }

    private void Set(NodeId peer, Mark mark)
    {
        if (!_marks.TryGetValue(peer, out var old) || old.Boot != mark.Boot) _nextFile = null;
        _marks[peer] = mark;
        _isChanged = true;
    }
}
