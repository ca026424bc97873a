using System.Collections.Concurrent;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Takes a finished plan through its steps: show it, ask, write exactly it, and report what was skipped.</summary>
internal sealed class PlanRun(KvClient client, KeyPlan plan, byte[] prefix, CtlContext context)
{
    /// <summary>The most keys that a question or a warning names.</summary>
    private const int NamedKeys = 10;

    private int _toldSkipped;
    private bool _hasWritten;

    /// <summary>Whether it only shows the plan.</summary>
    public required bool IsPlan { get; init; }

    /// <summary>Whether it asks on a terminal before it deletes keys.</summary>
    public bool Asks { get; init; }

    /// <summary>Set if the command line names the plan's only key, or if the command only compares.</summary>
    public bool NeedsNoUndo { get; init; }

    /// <summary>
    /// Set for an undo or a rollback. Unless that is atomic, it goes on past a key that changes, because the history
    /// may be trimmed before the user can repeat the command.
    /// </summary>
    public UndoPlan? Undone { get; init; }

    /// <summary>Set if the command goes on after the writes. It prints the JSON, and returns the exit status.</summary>
    public Func<PlanOutcome, Task<int>>? Sequel { get; init; }

    /// <summary>Lists the changes, and writes them. By default, it stops at a key that has changed.</summary>
    /// <returns>The exit status.</returns>
    public async Task<int> RunAsync(List<WriteOperation> writes)
    {
        var topology = client.KnownTopology ?? await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        var cost = writes is [var first, ..] ? await HistoryCost.AskAsync(client, prefix, context, anyKey: first.Key)
            : HistoryCost.None;
        var undo = new UndoOffer(context, topology, prefix, cost, [.. plan.Writes]);
        CheckLoss(undo);
        var writer = WriterOf(writes);
        var goesOn = Undone is not null && !writer.IsAtomic;

        // A reader that leaves, such as head, must not end the command with a false success.
        var output = context.ToTheEnd();
        Show(writer.IsAtomic, output);
        try
        {
            await ConfirmAsync(isListed: output.Streams.OutIsTerminal && !output.Settings.Json);
            if (writes.RemoveAll(write => plan.WithdrawIfExpired(write, BulkWriter.NowMs(client))) > 0) writer = WriterOf(writes);
            if (!IsPlan && writes.Count > 0)
            {
                await using var stamped = await undo.Context.ReconnectAsync(client);
                if (goesOn) await WriteAroundChangesAsync(stamped, writes, topology.PartitionCount, undo.Cost);
                else await writer.RunAsync(stamped, output.Interrupted);
            }
        }
        catch (KvException failure) when (writer.HasWritten || _hasWritten)
        {
            output.Say("kvctl: only a part of the changes was made; --plan lists the rest");
            undo.SayAfterFailure();
            return output.Fail(CtlError.Of(failure, isHalfDone: true));
        }
        catch (KvException failure) when (failure.Outcome != Outcome.Unknown)
        {
            output.Say("kvctl: none of these changes was made");
            throw;
        }

        var written = IsPlan ? 0 : plan.Counts.Written;
        var result = PlanDocument.Of(plan, IsPlan) with { ChangeId = undo.IdAfter(written) };
        if (Sequel is null) output.Print(result.Json(), result.CountsText + undo.TextAfter(written));
        else if (!output.Settings.Json) output.Print(result.CountsText + undo.TextAfter(written));
        var status = End();
        return Sequel is null ? status : await Sequel(new PlanOutcome(result, writer.Applied, undo.TextAfter(written)));

        ConditionalBatches WriterOf(List<WriteOperation> planned) =>
            new(planned, topology.PartitionCount, write => cost.Of(write.Key, plan.OldBytesOf(write.Key.Span)));
    }

    /// <summary>Doubts a loss that no undo can revert. A plan is shown first, and is refused at its end.</summary>
    /// <exception cref="UsageException">There is this doubt, or an earlier one.</exception>
    public void CheckLoss(UndoOffer undo)
    {
        if (!NeedsNoUndo) Doubt.Collect(undo.Loss, context);
        if (!IsPlan) Doubt.Refuse(null, context);
    }

    /// <summary>Names the skipped keys, and asks about deletions.</summary>
    /// <param name="isListed">Whether the user sees the list of changes already.</param>
    /// <exception cref="UsageException">The answer is not yes.</exception>
    public async Task ConfirmAsync(bool isListed)
    {
        TellSkipped();
        var (added, replaced, deleted, _, _) = plan.Counts;
        if (IsPlan || (Asks && deleted > 0 && Confirmation.CanAsk(context)))
        {
            foreach (var note in Undone?.Reach(context.Settings.Credentials?.TokenName ?? "") ?? [])
                context.Say($"kvctl: {note}");
        }

        if (IsPlan || !Confirmation.CanAsk(context)) return;
        if (deleted > 0 && (Asks || !(isListed || context.Settings.Json)))
        {
            var named = isListed ? [] : plan.Changes.Where(change => change.Action == "delete").ToList();
            foreach (var change in named.Take(NamedKeys)) context.Say(change.Line);
            var more = named.Count > NamedKeys ? "; --plan lists all" : "";
            var counts = $"Keys to add: {added}, to replace: {replaced}. Keys to delete: {deleted}{more}.";
            if (Asks) await Confirmation.AskAsync(context, $"{counts} Continue?");
            else context.Say(counts);
        }
    }

    /// <summary>Returns the exit status after all writes.</summary>
    public int End()
    {
        TellSkipped();
        if (plan.Counts.Skipped == 0) return ExitCode.Done;
        var more = plan.Counts.Skipped > NamedKeys ? "; --json lists more" : "";
        context.Say($"kvctl: keys that do not get their wanted state: {HumanText.Count(plan.Counts.Skipped)}{more}");
        return ExitCode.Partial;
    }

    /// <exception cref="KvException">A key of an atomic rollback has changed while it was planned.</exception>
    private void Show(bool isAtomic, CtlContext output)
    {
        var raced = Undone is { Command: null } ? Undone.Steps.Find(step => step.Obstacle?.Kind == ObstacleKind.Changed) : null;
        if (isAtomic && raced is not null) throw ConditionalBatches.Conflict(raced.Key.Span);
        foreach (var note in Undone?.Notes() ?? []) context.Say($"kvctl: {note}");
        if (!isAtomic) context.Say($"kvctl: {BatchSplit.NotAtomic}");
        if (!output.Settings.Json)
            output.Print((PlanDocument.Of(plan, IsPlan) with { NamesAuthors = Undone?.Authors.Count > 1 }).ChangesText);
        output.Flush();
        if (!isAtomic && Undone?.RiskOfInterruption() is { } risk) context.Say($"kvctl: {risk}");
    }

    private async Task WriteAroundChangesAsync(KvClient stamped, List<WriteOperation> writes, int partitions, HistoryCost cost)
    {
        var changed = new ConcurrentQueue<byte[]>();
        await using var writer = new BulkWriter(
            stamped, partitions, WriteMode.Strong, keepsExisting: false, context.Retry, context.Interrupted)
        {
            History = cost,
            OnConflict = changed.Enqueue,
        };
        try
        {
            foreach (var write in writes) await writer.AddAsync(write, position: 0);
            await writer.CompleteAsync();
        }
        catch (OperationCanceledException)
        {
            throw new KvException(KvError.Cancelled, "interrupted", Outcome.Unknown);
        }
        finally
        {
            await writer.SettleAsync();
            _hasWritten = writer.HasWritten;
        }

        foreach (var key in changed) plan.SkipChanged(key);
    }

    private void TellSkipped()
    {
        for (; _toldSkipped < Math.Min(plan.Skipped.Count, NamedKeys); _toldSkipped++)
            context.Say($"kvctl: skipped: {plan.Skipped[_toldSkipped].Reason}");
    }
}
