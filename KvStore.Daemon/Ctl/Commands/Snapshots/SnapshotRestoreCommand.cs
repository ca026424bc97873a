using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Ctl.Snapshots;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

namespace KvStore.Daemon.Ctl.Commands.Snapshots;

/// <summary>`snapshot restore FILE`: writes the records of a snapshot into a cluster of any size. No record that exists is changed.</summary>
internal sealed class SnapshotRestoreCommand : CtlCommand
{
    private readonly Argument<string> _file = Parameters.Operand("FILE", "the snapshot file");
    private readonly Option<bool> _merge = Parameters.Flag("--merge", "restore into a cluster that has data: add the missing keys, and keep the existing ones");

    public SnapshotRestoreCommand() : base("restore", "load a snapshot into a running cluster", "kvctl snapshot restore before-upgrade.snapshot")
    {
        Arguments.Add(_file);
        Options.Add(_merge);
    }

    public override string Details => "The cluster may have any size. It must be empty except for leased records, unless --merge is given.";

    public override bool NeedsThroughput => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var path = SnapshotPath.Of(parse.GetRequiredValue(_file));
        await using var file = SnapshotPath.OpenFile(path);
        SnapshotEnd end;
        try
        {
            end = await SnapshotFileCommand.VerifyAsync(new SnapshotReader(file), file.Length, context);
        }
        catch (SnapshotException corruption)
        {
            var error = new CtlError(KvError.BadFile, $"{path}: {corruption.Message}", Outcome.NotApplied);
            return context.Fail(error with { Advice = "nothing was changed; restore another snapshot" });
        }

        BulkWriter? writer = null;
        var isFinished = false;
        try
        {
            await using var client = await context.ConnectToAllAsync();
            if (!parse.GetValue(_merge)) await RefuseDataAsync(client, context);
            file.Position = 0;
            RestoreDocument result;
            await using (writer = new BulkWriter(
                client, client.KnownTopology!.PartitionCount, WriteMode.Strong, keepsExisting: true, context.Retry, context.Interrupted))
                result = await RestoreAsync(client, writer, new SnapshotReader(file), end, file.Length, context);
            isFinished = true;
            context.Print(result.Json(), result.Text());
            return result.IsEqual ? ExitCode.Done : ExitCode.Partial;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e, isHalfDone: writer is { HasWritten: true }));
        }
        finally
        {
            if (writer is not null && !isFinished) context.Say("kvctl: the restore is not finished: repeat it with --merge to resume");
        }
    }

    private static async Task RefuseDataAsync(KvClient client, CtlContext context)
    {
        // Running services take their locks and register as soon as they reach a new cluster. No snapshot has such records.
        var scan = client.ScanAsync(new ScanRequest { Consistency = ReadConsistency.Quorum, KeysOnly = true, LimitRecords = 100 }, context.Interrupted);
        if (!await scan.AnyAsync(page => page.Records.Any(record => record.Lease == 0), context.Interrupted)) return;
        throw new KvException(KvError.NotEmpty, "the cluster holds data, and nothing was changed", Outcome.NotApplied)
        {
            Advice = "to finish a restore that was interrupted, or to recover lost keys, add --merge: it writes only keys that do not exist",
        };
    }

    private static async Task<RestoreDocument> RestoreAsync(
        KvClient client, BulkWriter writer, SnapshotReader reader, SnapshotEnd end, long fileBytes, CtlContext context)
    {
        var nowMs = BulkWriter.NowMs(client);
        var expired = 0L;
        using (new Progress(context, "restoring", () => (reader.Position, (double)reader.Position / fileBytes)))
        {
            while (reader.MoveNext())
            {
                var partition = end.Partitions[reader.Partition];
                if (reader.Attempt != partition.Attempt) continue;
                var records = reader.Records().ToArray();
                for (var at = 0; TryTake(records, ref at, out var put);)
                {
                    if (put.ExpiresAtMs is 0 || put.ExpiresAtMs > nowMs) await writer.AddAsync(put, reader.Position);
                    else expired++;
                }
            }

            await writer.CompleteAsync();
        }

        var export = new ClusterExport(client, client.KnownTopology!.PartitionCount, context.Retry, (_, _, _, _) => { });
        using var progress = new Progress(context, "comparing", () => export.Done);
        var cluster = new SnapshotEnd(0, await export.RunAsync(context.Interrupted));
        return new RestoreDocument(writer.Written, writer.Kept, expired, end.Tally, cluster.Tally);
    }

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
