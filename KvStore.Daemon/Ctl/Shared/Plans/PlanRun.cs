using System.Collections.Concurrent;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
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
    public required bool Asks { get; init; }

    /// <summary>Whether a plan that is not atomic anyway goes on past a key that has changed.</summary>
    public bool SkipsChanged { get; init; }

    /// <summary>The keys that the plan skips already, because they have changed. An atomic plan fails instead.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Changed { get; init; } = [];

    /// <summary>What the user risks by interrupting a plan that skips changed keys.</summary>
    public string? Risk { get; init; }

    /// <summary>Whether it prints the rollback that undoes the plan, and warns if that would be incomplete.</summary>
    public bool OffersUndo { get; init; }

    /// <summary>Lists the changes, and writes them. By default, it stops at a key that has changed.</summary>
    /// <returns>The exit status.</returns>
    public async Task<int> RunAsync(List<WriteOperation> writes)
    {
        var topology = client.KnownTopology ?? await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        var cost = writes.Count > (OffersUndo ? 0 : 1) ? await HistoryCost.AskAsync(client, prefix, context) : HistoryCost.None;
        var undo = new UndoHint(prefix, OffersUndo ? cost.Reply : null);
        var writer = WriterOf(writes);
        var goesOn = SkipsChanged && !writer.IsAtomic;
        if (!goesOn && Changed is [var changed, ..]) throw ConditionalBatches.Conflict(changed.Span);
        if (!writer.IsAtomic) context.Say("kvctl: the changes are not atomic: that needs one hash tag, and at most 1,000 changes of 16 MiB together");

        // A reader that leaves, such as head, must not end the command with a false success.
        var output = context.ToTheEnd();
        if (!output.Settings.Json) output.Print(PlanDocument.Of(plan, IsPlan).ChangesText);
        output.Flush();
        if (goesOn && Risk is not null) context.Say($"kvctl: {Risk}");
        var deleted = writes.FindAll(write => write.Kind == WriteKind.Delete);
        var sizes = deleted.ConvertAll(write => (long)plan.OldBytesOf(write.Key.Span));
        var bytes = sizes.Sum() + deleted.Sum(write => (long)write.Key.Length);
        if (sizes.Count > 0 && undo.RiskOf(sizes.Count, bytes, sizes.Max(), topology.Members.Count) is { } loss)
            context.Say($"kvctl: {loss}");
        try
        {
            await ConfirmAsync(isListed: output.Streams.OutIsTerminal && !output.Settings.Json);
            if (writes.RemoveAll(write => plan.WithdrawIfExpired(write, BulkWriter.NowMs(client))) > 0) writer = WriterOf(writes);
            if (!IsPlan && !goesOn) await writer.RunAsync(client, undo, output.Interrupted);
            else if (!IsPlan) await WriteAroundChangesAsync(writes, topology.PartitionCount, cost);
        }
        catch (KvException failure) when (writer.HasWritten || _hasWritten)
        {
            output.Say("kvctl: only a part of the changes was made; --plan lists the rest");
            return output.Fail(CtlError.Of(failure, isHalfDone: true));
        }
        catch (KvException failure) when (failure.Outcome != Outcome.Unknown)
        {
            output.Say("kvctl: none of these changes was made");
            throw;
        }

        var result = PlanDocument.Of(plan, IsPlan);
        output.Print(result.Json(), result.CountsText + undo.Text);
        return End();

        ConditionalBatches WriterOf(List<WriteOperation> planned) =>
            new(planned, topology.PartitionCount, write => cost.Of(write.Key.Span, plan.OldBytesOf(write.Key.Span)));
    }

    /// <summary>Names the skipped keys, and asks if the plan deletes keys, or may be meant for another cluster.</summary>
    /// <param name="isListed">Whether the user sees the list of changes already.</param>
    /// <exception cref="UsageException">The answer is not yes.</exception>
    public async Task ConfirmAsync(bool isListed)
    {
        TellSkipped();
        var (added, replaced, deleted, _, _) = plan.Counts;
        if (IsPlan || !Confirmation.CanAsk(context)) return;
        if (Asks && deleted > 0)
        {
            var deletions = isListed ? [] : plan.Changes.Where(change => change.Action == "delete");
            foreach (var change in deletions.Take(NamedKeys)) context.Say(change.Line);
            var more = !isListed && deleted > NamedKeys ? "; --plan lists all" : "";
            await Confirmation.AskAsync(context, $"Keys to add: {added}, to replace: {replaced}. Keys to delete: {deleted}{more}. Continue?");
        }

        if (added + replaced + deleted > 0) await Confirmation.AskAfterFallbackAsync(context, "Make these changes");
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

    private async Task WriteAroundChangesAsync(List<WriteOperation> writes, int partitions, HistoryCost cost)
    {
        var changed = new ConcurrentQueue<byte[]>();
        await using var writer = new BulkWriter(
            client, partitions, WriteMode.Strong, keepsExisting: false, context.Retry, context.Interrupted)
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
