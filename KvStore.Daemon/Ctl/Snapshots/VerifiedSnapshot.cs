using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Snapshots;

/// <summary>A snapshot from a file or a pipe, of which every byte was checked. Only its end says which records count, so they take a second pass.</summary>
internal sealed class VerifiedSnapshot(string name, Stream input, SnapshotReader verified) : IDisposable
{
    /// <summary>The help for the argument.</summary>
    public const string Argument = "the snapshot file, a directory for its newest snapshot, or - for standard input";

    private long _position;

    /// <summary>The path, or "-".</summary>
    public string Name => name;

    public SnapshotHead Head => verified.Head;

    public SnapshotEnd End => verified.End!;

    /// <summary>Null if the cluster was open, or an earlier release wrote the file.</summary>
    public SnapshotTokens? Tokens => verified.Tokens;

    public long Bytes => verified.Position;

    /// <summary>The progress of <see cref="Records"/>. Any thread.</summary>
    public (long Bytes, double? Share) Done => (Interlocked.Read(ref _position), (double)Interlocked.Read(ref _position) / Bytes);

    /// <summary>Returns the name and the content of what an <see cref="Argument"/> names.</summary>
    /// <param name="needsOneCluster">Whether a directory with snapshots of several clusters is an error, and not only worth a warning.</param>
    /// <exception cref="UsageException">It cannot be opened.</exception>
    public static (string Name, Stream Input) Open(string argument, CtlContext context, bool needsOneCluster = false)
    {
        if (SnapshotPath.Of(argument) == "-")
        {
            if (context.Streams.InIsTerminal) throw new UsageException("standard input is a terminal: pipe a snapshot into this command, or name a file");
            return (argument, context.Streams.OpenInput());
        }

        if (!Directory.Exists(argument)) return (argument, SnapshotPath.Open(argument));
        var path = SnapshotDirectory.NewestPath(argument, DateTime.UtcNow)
            ?? throw new UsageException($"'{argument}' has no snapshot that 'kvctl snapshot save' has named, or you may not list it: name a file");

        // After a disaster, the timer of the new cluster may have saved an empty snapshot already.
        var other = SnapshotDirectory.NewestOfAnotherCluster(path);
        var choice = $"the newest snapshot is {path}{(other is null ? "" : $", but the directory also has snapshots of another cluster, up to {other}")}";
        if (other is not null && needsOneCluster) throw new UsageException($"{choice}. Name the file to restore; 'kvctl snapshot info' describes each");
        if (!context.Settings.Json) context.Say($"kvctl: {choice}");
        return (path, SnapshotPath.Open(path));
    }

    /// <summary>Reads a snapshot to its end, for a command that needs its records.</summary>
    /// <exception cref="KvException">The snapshot is corrupt or incomplete.</exception>
    public static async Task<VerifiedSnapshot> OfAsync(string argument, CtlContext context, bool needsOneCluster = false)
    {
        var (name, input) = Open(argument, context, needsOneCluster);
        try
        {
            // Standard input may be a file whose offset is not 0.
            if (name == "-" || !input.CanSeek) input = new RewindablePipe(input, SnapshotPath.TemporaryDirectory(context));
            return await OfAsync(name, input, context);
        }
        catch (Exception e)
        {
            // After an interruption, another thread may still read.
            if (e is not OperationCanceledException) await input.DisposeAsync();
            if (e is not SnapshotException) throw;
            throw new KvException(KvError.BadFile, $"{SnapshotPath.Spoken(name)}: {e.Message}", Outcome.NotApplied)
            {
                Advice = name == "-" ? "nothing was changed; check the command that writes into the pipe" : "nothing was changed",
            };
        }
    }

    /// <summary>Reads a stream to its end, and shows the progress.</summary>
    /// <exception cref="SnapshotException">The snapshot is corrupt or incomplete.</exception>
    public static async Task<VerifiedSnapshot> OfAsync(string name, Stream input, CtlContext context)
    {
        var (position, length) = (0L, input.CanSeek ? input.Length : (double?)null);
        using var progress = new Progress(context, "verifying", () => (Interlocked.Read(ref position), Interlocked.Read(ref position) / length));

        // A read of a pipe does not notice an interruption, so that thread is left behind.
        return await Task.Run(() =>
        {
            var reader = new SnapshotReader(input);
            SnapshotCheck.Run(reader, at =>
            {
                context.Interrupted.ThrowIfCancellationRequested();
                Interlocked.Exchange(ref position, at);
            });
            return new VerifiedSnapshot(name, input, reader);
        }).WaitAsync(context.Interrupted);
    }

    /// <summary>Returns the records with a prefix as puts, in key order within each partition. Expired ones are included.</summary>
    public IEnumerable<WriteOperation> Records(ReadOnlyMemory<byte> prefix = default)
    {
        input.Position = 0;
        for (var reader = new SnapshotReader(input); reader.MoveNext(); Interlocked.Exchange(ref _position, reader.Position))
        {
            if (reader.Attempt != End.Partitions[reader.Partition].Attempt) continue;
            var records = reader.Records().ToArray();
            for (var at = 0; TryTake(records, ref at, out var put);)
                if (put.Key.Span.StartsWith(prefix.Span)) yield return put;
        }
    }

    public void Dispose() => input.Dispose();

    /// <summary>Converts the record at an offset into a put, and advances the offset. Returns false at the end.</summary>
    private static bool TryTake(ReadOnlyMemory<byte> records, ref int at, out WriteOperation put)
    {
        put = default;
        var rest = records.Span[at..];
        if (!SnapshotRecord.TryTake(ref rest, out var record)) return false;

        // Key and value are at the end of the record.
        at = records.Length - rest.Length;
        var value = at - record.Value.Length;
        var key = value - record.Key.Length;
        put = new WriteOperation(WriteKind.Put, records[key..value], records[value..at]) { ExpiresAtMs = record.ExpiresAtMs };
        return true;
    }
}
