using System.Collections.Concurrent;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>
/// Brings the records with a prefix back to their state in a snapshot. It writes only differences, so watchers see only those, and it can be repeated. It is
/// not atomic. Records with a lease stay, because they belong to running programs.
/// </summary>
/// <remarks>
/// The values need not fit into memory, so it reads the snapshot twice: for the plan, and for its writes. A key that changes in between is skipped. The
/// other keys are still restored, so a restore ends even if a client keeps writing.
/// </remarks>
/// <param name="overwrites">Whether it also replaces and deletes records. If not, it only adds missing keys.</param>
internal sealed class PrefixRestore(KvClient client, RestorePoint snapshot, byte[] prefix, bool overwrites, CtlContext context)
{
    private BulkWriter? _writer;

    /// <summary>The size of the keys and values that the plan puts.</summary>
    private long _loadedBytes;

    /// <summary>Null until the plan is complete.</summary>
    public UndoOffer? Undo { get; private set; }

    /// <summary>Whether only the key that equals the prefix is restored.</summary>
    public bool IsOneKey { get; init; }

    /// <inheritdoc cref="BulkWriter.HasWritten"/>
    public bool HasWritten => _writer is { HasWritten: true };

    private IEnumerable<WriteOperation> Saved => snapshot.Records(prefix).Where(put => !IsOneKey || put.Key.Length == prefix.Length);

    /// <param name="shown">For a dry run, how much it lists. Null writes the changes.</param>
    /// <returns>The exit status.</returns>
    public async Task<int> RunAsync(PlanDetail? shown)
    {
        var plan = new KeyPlan(shown ?? PlanDetail.Keys);
        await (IsOneKey ? plan.ReadAsync(client, [prefix], context) : plan.ScanAsync(client, prefix, context));
        var saved = Compare(plan);
        var deletions = plan.End(prunes: overwrites);
        var changed = plan.Keys.Select(key => key.ToArray());
        if (KeyPrefix.NeighbourOf(prefix, changed, "restore that key, too") is { } doubt)
            Doubt.Collect(doubt with { Remedy = $"{doubt.Remedy}, use --key for one key" }, context);

        var manual = context.WritingAs(WriteOrigin.Manual("restore"));
        var history = await HistoryCost.AskAsync(client, prefix, manual);
        Undo = _loadedBytes > UndoOffer.MaxLoadBytes && plan.Counts is { Replaced: 0, Deleted: 0 }
            ? UndoOffer.ForLoad(context, client.KnownTopology!, history)
            : new UndoOffer(manual, client.KnownTopology!, prefix, history, [.. plan.Writes]);
        var run = new PlanRun(client, plan, prefix, context) { IsPlan = shown is not null, NeedsNoUndo = IsOneKey };
        run.CheckLoss(Undo);
        await run.ConfirmAsync(isListed: false);
        if (!run.IsPlan) await WriteAsync(plan, deletions, Undo);
        var written = run.IsPlan ? 0 : plan.Counts.Written;
        var changes = new PlanDocument(run.IsPlan, plan.Counts, run.IsPlan ? plan.Changes : [])
        {
            Skipped = plan.Skipped,
            ChangeId = Undo.IdAfter(written),
        };
        var result = new PrefixRestoreDocument(prefix, saved, changes, snapshot.End);
        context.Print(result.Json(), result.Text() + Undo.TextAfter(written));
        return run.End();
    }

    /// <summary>Returns the number of saved records.</summary>
    private long Compare(KeyPlan plan)
    {
        using var progress = ProgressBar.Logged(context, "comparing", () => snapshot.Done);
        var (nowMs, saved) = (BulkWriter.NowMs(client), 0L);
        foreach (var put in Saved)
        {
            saved++;
            if (put.ExpiresAtMs == 0 || put.ExpiresAtMs > nowMs) Want(plan, put);

            // The saved record has expired. Report that only if it should replace a record, or is the one requested
            // key.
            else if (IsOneKey || (overwrites && plan.Has(put.Key.Span))) plan.SkipExpired(put.Key.Span);
            else plan.Keep(put.Key.Span);
        }

        return saved > 0 ? saved : throw NotInSnapshot();
    }

    /// <summary>A merge leaves a key with another value as it is, so that key is not restored.</summary>
    private void Want(KeyPlan plan, in WriteOperation put)
    {
        const string Remedy = "has another value, which --merge keeps: --overwrite replaces it";
        var differs = !overwrites && plan.Differs(put);
        if (differs && plan.Has(put.Key.Span)) plan.Skip(put.Key.Span, $"{Obstacle.Quoted(put.Key)} {Remedy}");
        else if (plan.Want(put, overwrites || differs) is not null) _loadedBytes += put.Key.Length + put.Value.Length;
    }

    private async Task WriteAsync(KeyPlan plan, List<WriteOperation> deletions, UndoOffer undo)
    {
        await using var stamped = await undo.Context.ReconnectAsync(client);
        var changed = new ConcurrentQueue<byte[]>();
        await using var writer = new BulkWriter(
            stamped, client.KnownTopology!.PartitionCount, WriteMode.Strong, !overwrites, context.Retry, context.Interrupted)
        {
            History = undo.Cost,
            OnConflict = changed.Enqueue,
        };
        _writer = writer;
        using var progress = ProgressBar.Logged(context, "restoring", () => snapshot.Done);
        foreach (var put in plan.Counts.Added + plan.Counts.Replaced == 0 ? [] : Saved)
        {
            if (plan.ConditionOf(put.Key.Span) is not { } condition) continue;
            var write = put with { Condition = condition };
            if (!plan.WithdrawIfExpired(write, BulkWriter.NowMs(client))) await writer.AddAsync(write, position: 0);
        }

        foreach (var deletion in deletions) await writer.AddAsync(deletion, position: 0);
        await writer.CompleteAsync();
        foreach (var key in changed) plan.SkipChanged(key);
    }

    /// <summary>The prefix may be mistyped, or the snapshot may be the wrong one. An overwrite would then only delete.</summary>
    private KvException NotInSnapshot() =>
        new(KvError.InvalidRequest,
            $"the snapshot has no key {(IsOneKey ? "" : "that begins with ")}'{KeyText.Display(prefix)}', and nothing was changed", Outcome.NotApplied)
        {
            Advice = "'kvctl snapshot export' lists its records. Choose another time, or remove new keys with 'kvctl delete'",
        };
}
