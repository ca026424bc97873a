using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Deploys;

/// <summary>Keeps the records that a deploy replaces, so that it can bring them back without a history.</summary>
internal sealed class Revert(KvClient client, byte[] prefix, CtlContext context)
{
    /// <summary>The same limit as for the source of `sync`.</summary>
    private const long MaxBytes = 256 << 20;

    private readonly Dictionary<ReadOnlyMemory<byte>, ScanRecord> _old = new(KeyComparer.Instance);
    private RecordDigest _before;

    /// <summary>The keys that <see cref="RunAsync"/> has reverted.</summary>
    public List<ReadOnlyMemory<byte>> Keys { get; } = [];

    /// <summary>Reads the old records. If one has changed since the plan, the plan's write fails.</summary>
    /// <exception cref="UsageException">They are too large.</exception>
    public async Task PrepareAsync(KeyPlan plan)
    {
        var bytes = plan.Writes.Sum(write => (long)write.Key.Length + write.OldBytes) ?? 0;
        if (bytes > MaxBytes)
        {
            throw new UsageException($"--undo-on-failure keeps at most {MaxBytes >> 20} MiB of old records, but this "
                + $"change replaces {HumanText.Bytes((ulong)bytes)}: deploy it in parts, or leave out that option");
        }

        _before = await DigestAsync();
        await foreach (var (key, read) in KeyPlan.ReadEachAsync(client, plan.Keys, context))
        {
            if (read.Error != KvError.None) throw new KvException(read.Error, read.ErrorMessage);
            if (read.Found) _old[key] = new ScanRecord(key, read.Value, read.Revision, read.ExpiresAtMs);
        }
    }

    /// <summary>Returns the deploy's writes as a watch shows them.</summary>
    public List<WatchEvent> EventsOf(PlanOutcome outcome) =>
    [
        .. outcome.Applied.Select(applied => new WatchEvent
        {
            Key = applied.Write.Key,
            Previous = _old.TryGetValue(applied.Write.Key, out var old) ? old : null,
            Record = applied.Write.Kind == WriteKind.Delete
                ? null
                : new(applied.Write.Key, default, applied.Revision, null),
        }),
    ];

    /// <summary>Whether no other writer has changed a key under the prefix since <see cref="PrepareAsync"/>.</summary>
    public async Task<bool> IsOnlyChangeAsync(List<WatchEvent> change) =>
        await DigestAsync() == change.Aggregate(_before, (digest, write) => digest.After(write));

    /// <summary>Makes conditional writes. No signal interrupts that.</summary>
    /// <exception cref="KvException">A key has changed, or a batch has failed.</exception>
    public async Task RunAsync(List<WriteOperation> inverse)
    {
        var origin = context.Settings.WriteOrigin.IsManual
            ? WriteOrigin.Manual("undo on failure")
            : WriteOrigin.Program;
        var reverting = context.WritingAs(origin).Until(CancellationToken.None);
        var cost = await HistoryCost.AskAsync(client, prefix, reverting);
        var topology = client.KnownTopology!;
        var writes = inverse.ConvertAll(write => new KeyWrite(write.Key, write.Value.Length));
        var offer = new UndoOffer(reverting, topology, prefix, cost, writes);
        var writer = new ConditionalBatches(inverse, topology.PartitionCount, write => cost.Of(write.Key, 0));
        await using var stamped = await offer.Context.ReconnectAsync(client);
        try
        {
            await writer.RunAsync(stamped, CancellationToken.None);
        }
        finally
        {
            Keys.AddRange(writer.Applied.Select(applied => applied.Write.Key));
        }
    }

    /// <summary>
    /// Returns the write that brings the old record back, if the key is as the deploy has left it. An old record that
    /// has expired meanwhile is written with its expiry, which deletes the key.
    /// </summary>
    public static WriteOperation Inverse(WatchEvent write)
    {
        var unchanged = write.Record is { } record
            ? WriteCondition.IfRevision(record.Revision)
            : WriteCondition.IfAbsent;
        return write.Previous is { } old
            ? new WriteOperation(WriteKind.Put, write.Key, old.Value, Condition: unchanged)
            {
                ExpiresAtMs = old.ExpiresAtMs ?? 0,
            }
            : new WriteOperation(WriteKind.Delete, write.Key, Condition: unchanged);
    }

    private async Task<RecordDigest> DigestAsync()
    {
        var request = new ScanRequest
        {
            Consistency = ReadConsistency.Quorum,
            Prefix = prefix,
            LimitRecords = Limits.ScanRecords,
        };
        var digest = RecordDigest.Of([]);
        using var spool = new RecordSpool(context);
        var scan = context.AtOneMoment(client, spool.Memory, retries: true);
        await foreach (var page in scan.PagesAsync(request, context.Interrupted))
            digest = digest.With(page.Records.Where(record => !TurnRecord.BelongsToProgram(record)));
        return digest;
    }
}
