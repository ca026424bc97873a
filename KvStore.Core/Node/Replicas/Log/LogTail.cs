using System.Globalization;
using KvStore.Core.Io;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>The entries that a replica had logged but not applied when it became an orphan.</summary>
/// <remarks>
/// A follower learns of a commit after the client does, so these entries may be acknowledged writes. They may also have
/// been truncated elsewhere, so they must stay out of the store, from which the next replica continues. Only a forced
/// recovery applies them. docs/reference/storage-format.md describes the file.
/// </remarks>
/// <param name="After">The applied entry, which precedes the first one.</param>
internal sealed record LogTail(LogEnd After, IReadOnlyList<(Term Term, byte[] Payload)> Entries)
{
    private const string Suffix = ".tail";
    private const int ChecksumBytes = 8;

    public LogEnd End => Entries is [.., var last]
        ? new LogEnd(last.Term, After.Index + (ulong)Entries.Count, EntryHeader.Read(last.Payload).Ticks)
        : After;

    private static ReadOnlySpan<byte> Magic => "KVDLTAIL"u8;

    /// <summary>Copies the tail of a closed replica. It is empty if a snapshot has just replaced the store.</summary>
    public static LogTail Of(Replica closed)
    {
        var (log, applied) = (closed.Raft.Log, LogEnd.Of(closed.Store.Applied));
        var entries = new List<(Term, byte[])>();
        var last = log.Holds(applied.Index, applied.Term) ? log.LastIndex : applied.Index;
        for (var index = applied.Index.Next; index <= last; index = index.Next)
        {
            Invariant.Check(closed.Log.TryGet(index, out var payload)); // An entry stays in memory until it is applied.
            entries.Add((log.TermAt(index), payload.ToArray()));
        }

        return new LogTail(applied, entries);
    }

    /// <param name="directory">The directory of the store.</param>
    public static string PathOf(string directory, PartitionId partition) =>
        Path.Combine(directory, partition.Value.ToString("D4", CultureInfo.InvariantCulture) + Suffix);

    /// <summary>Returns the partitions that have a file.</summary>
    public static IEnumerable<PartitionId> PartitionsIn(IFileSystem files, string directory)
    {
        foreach (var name in files.List(directory).Where(name => name.EndsWith(Suffix, StringComparison.Ordinal)))
        {
            if (name[..^Suffix.Length] is { Length: 4 } digits
                && ushort.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
                yield return new PartitionId(number);
        }
    }

    /// <summary>Returns null if the file is corrupt.</summary>
    public static LogTail? Read(IFileSystem files, string directory, PartitionId partition) =>
        TryDecode(SmallFile.Read(files, PathOf(directory, partition), Array.MaxLength));

    /// <summary>Returns null if the bytes are corrupt.</summary>
    public static LogTail? TryDecode(ReadOnlySpan<byte> bytes)
    {
        if (!SmallFile.IsIntact(bytes, Magic)) return null;
        try
        {
            var reader = new WireReader(bytes[Magic.Length..^ChecksumBytes]);
            var after = new LogEnd(
                new Term(reader.ReadUInt64()), new LogIndex(reader.ReadUInt64()), reader.ReadUInt64());
            var entries = new List<(Term Term, byte[] Payload)>();
            while (reader.Remaining > 0) entries.Add((new Term(reader.ReadUInt64()), reader.ReadBytes32().ToArray()));
            return entries.Exists(entry => entry.Payload.Length < EntryHeader.Size) ? null : new(after, entries);
        }
        catch (WireException)
        {
            return null;
        }
    }

    public byte[] Encode()
    {
        var buffer = new ByteBuffer();
        var writer = new WireWriter(buffer);
        writer.Bytes(Magic);
        writer.UInt64(After.Term.Value);
        writer.UInt64(After.Index.Value);
        writer.UInt64(After.Ticks);
        foreach (var (term, payload) in Entries)
        {
            writer.UInt64(term.Value);
            writer.Bytes32(payload);
        }

        writer.Complete();
        return SmallFile.Seal([.. buffer.Written, .. new byte[ChecksumBytes]]);
    }

    /// <summary>Recovers the entries as if the WAL had them. They count only if they continue the store.</summary>
    public ReplicaRecovery Replay(AppliedState store)
    {
        var recovery = new ReplicaRecovery(store);
        recovery.OnAppliedSnapshot(After.Index, After.Term);
        foreach (var (offset, entry) in Entries.Index())
            recovery.OnEntry(entry.Term, After.Index.Next + (ulong)offset, address: default, entry.Payload);
        return recovery;
    }
}
