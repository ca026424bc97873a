using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Undo;

/// <summary>
/// Plans the undo of a command, and the rollback of a key or a prefix. It only reads. Each method throws a
/// <see cref="KvException"/> if the plan must not be written.
/// </summary>
/// <param name="read">Reads the present records of some keys from a quorum.</param>
/// <param name="nowMs">The time by which records expire.</param>
internal sealed class UndoPlanner(
    KeyHistoryReader histories, Func<ReadOnlyMemory<byte>[], Task<IReadOnlyList<ReadResult>>> read, long nowMs)
{
    /// <summary>Each of the records that are read together may have 16 MiB.</summary>
    private const int AtOnce = 32;

    /// <summary>About the memory of a step beside its key and its values.</summary>
    private const int StepBytes = 500;

    /// <summary>Whether a plan leaves out the keys that it cannot restore. Otherwise it is refused.</summary>
    public bool SkipsIncomplete { get; init; }

    /// <summary>Gets the size of what the planner keeps from a scan. It may throw.</summary>
    public Action<int>? Reserve { get; init; }

    /// <summary>Finds the keys that a rollback cannot restore, because no history has the writes of programs.</summary>
    public UnrecordedWrites? Unrecorded { get; init; }

    /// <summary>
    /// If there are any, it searches for commands only under these prefixes. None of them begins with another.
    /// </summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> Scopes { get; set; } = [];

    /// <summary>Returns the newest commands that have changed keys under a prefix.</summary>
    public async Task<List<RecordedCommand>> ListAsync(byte[] prefix)
    {
        Reserve?.Invoke(CommandList.Bytes);
        var commands = new CommandList();
        await foreach (var page in PagesAsync(new(HistoryScope.Prefix, prefix) { OmitsValues = true }))
            foreach (var history in page.Keys) commands.Add(history.Key, history.Changes);
        return commands.NewestFirst;
    }

    /// <param name="prefix">Where it looks for the command's keys.</param>
    /// <param name="by">Chooses among the authors who have used the id: <see cref="RecordedCommand.NameOf"/>.</param>
    public async Task<UndoPlan> UndoAsync(string id, byte[] prefix, string? by = null)
    {
        var (plan, commands) = (new UndoPlan(histories.Partitions), new CommandList());
        var sinceMs = long.MaxValue;
        await foreach (var page in ScanAsync(new(HistoryScope.Prefix, prefix) { OmitsValues = true }, plan))
        {
            foreach (var history in page.Keys.Where(history => history.Changes.Any(HasId)))
            {
                commands.Add(history.Key, history.Changes.Where(HasId));

                // Wrong clocks may have given a later change an earlier time.
                foreach (var change in history.Changes.SkipWhile(change => !HasId(change)))
                    sinceMs = Math.Min(sinceMs, Math.Min(change.LogMs, change.EarliestMs) - 1);
            }
        }

        // A second scan reads the values, of only that prefix and time. The history may have lost keys meanwhile.
        var command = plan.Command = Refusals.OnlyOf(commands.NewestFirst, by is null ? id : $"{id} by {by}", prefix);
        var values = new KeyHistoryRequest(HistoryScope.Prefix, command.Prefix) { SinceMs = Math.Max(0, sinceMs) };
        await foreach (var page in PagesAsync(values))
        {
            foreach (var some in page.Keys.Where(history => history.Changes.Any(command.Has)).Chunk(AtOnce))
                await AddAsync(plan, some, (history, current) => UndoOfAsync(history, command, current));
        }

        if (plan.Steps.Count < command.Stamp.Keys)
            plan.Steps.Insert(0, new UndoStep(prefix) { Obstacle = Refusals.Lacking(plan.Steps.Count, command, prefix) });
        RequireComplete(plan, _ => true, plan.Written.Any() ? "undoes the keys that can be restored" : null);
        return plan;

        bool HasId(RecordedChange change) =>
            change.By.Stamp?.Id == id && (by is null || RecordedCommand.NameOf(change.By) == by);
    }

    public async Task<UndoPlan> RollBackAsync(byte[] prefix, HistoryPoint point)
    {
        var (plan, commands) = (new UndoPlan(histories.Partitions), new CommandList());
        var (shortest, hasChanges) = (default(HistoryPolicy), false);
        await foreach (var page in ScanAsync(new(HistoryScope.Prefix, prefix) { SinceMs = point.TimeMs }, plan))
        {
            if (page.Policies.Find(prefix) is null) throw Refusals.NotCovered(prefix);
            shortest = page.Policies.All.Append(shortest).MaxBy(policy => policy?.CompleteMs ?? -1);
            hasChanges |= page.Keys.Count > 0;
            foreach (var history in page.Keys) commands.Add(history.Key, ChangesAfter(history, point));
            foreach (var some in page.Keys.Chunk(AtOnce))
                await AddAsync(plan, some, (history, current) => RollbackOfAsync(history, point, current));
        }

        // A key whose whole history was dropped leaves no trace but the time of its policy.
        if (shortest?.CompleteMs > point.TimeMs)
        {
            var name = shortest.Prefix.Length > prefix.Length ? shortest.Prefix : prefix;
            var tooOld = Obstacle.TooOld(name, shortest.CompleteMs);
            if (shortest.IsManual)
                tooOld = tooOld with { Advice = $"{tooOld.Advice}. If a history under it was disabled then, give a longer prefix" };
            if (plan.Steps.TrueForAll(step => step.Obstacle is not null)) throw Refusals.Of(tooOld, commands);
            plan.Steps.Insert(0, new UndoStep(name) { Obstacle = tooOld with { Reason = $"{tooOld.Reason}, and may lack keys" } });
        }

        if (plan.Policies.HasManual && !hasChanges) throw Refusals.NothingRecorded(prefix);
        RequireComplete(plan, obstacle => obstacle.IsInHistory, "rolls back the other keys", commands);
        if (plan.Policies.HasManual && Unrecorded is not null)
            plan.Steps.AddRange(await Unrecorded.SinceAsync(prefix, point, plan));
        return plan;
    }

    /// <param name="point">Null undoes the last change.</param>
    public async Task<UndoPlan> RollBackAsync(KeyHistory history, HistoryPoint? point)
    {
        if (history is { IsManual: true, Changes: [] or [{ Kind: RecordedChangeKind.Baseline }] })
            throw Refusals.NothingRecorded(history);
        var past = TargetOf(history, point);
        var obstacle = past.Record?.IsLiveAt(nowMs) == false ? Obstacle.Expired(history.Key, past.Record) : past.Obstacle;
        var (plan, commands) = (new UndoPlan(histories.Partitions), new CommandList());
        if (point is { Version: null }) commands.Add(history.Key, ChangesAfter(history, point));
        if (obstacle is not null) throw Refusals.Of(obstacle, commands);
        await AddAsync(plan, [history], (_, current) => RollbackOfAsync(history, point, current));
        plan.RevertsProgram = history.IsManual && point?.Version is not null
            && Enumerable.Range(past.Next, history.Changes.Count - past.Next).Any(at => ShowsProgram(history, at));
        return plan.Steps is [{ Obstacle: { IsInHistory: true } unknown }] ? throw unknown.Refusal() : plan;
    }

    private async Task<UndoStep?> UndoOfAsync(KeyHistory history, RecordedCommand command, ReadResult current)
    {
        var changes = history.Changes.ToList();
        var last = changes.FindLastIndex(command.Has);

        // A command that repeats a write after a lost reply changes the key twice.
        var first = changes.FindLastIndex(last, change => !command.Has(change)) + 1;
        var later = last < changes.Count - 1 && changes[^1].Kind != RecordedChangeKind.Baseline ? changes[^1] : null;

        // An undo of a later command may have brought the written value back, under another revision.
        var written = current.Value.Length == changes[last].ValueBytes
            ? await WithValueAsync(history, changes[last], current)
            : changes[last];
        var conflict = UndoStep.Matches(current, written, nowMs) ? null : Obstacle.ChangedSince(history.Key, later);
        return await StepOfAsync(history, Verdict.Before(history, first), last + 1, current, conflict);
    }

    /// <summary>Returns null for a key that has not changed since the point.</summary>
    private async Task<UndoStep?> RollbackOfAsync(KeyHistory history, HistoryPoint? point, ReadResult current)
    {
        var past = TargetOf(history, point);
        if (past.Obstacle is not null) return new UndoStep(history.Key) { Obstacle = past.Obstacle };
        if (past.Next == history.Changes.Count) return null;
        var newest = history.Changes[^1];
        var isAsRead = current.Found ? current.Revision == newest.Revision : !newest.Found || newest.ExpiresAtMs is not null;
        var conflict = isAsRead ? null : Obstacle.ChangedMeanwhile(history.Key);
        return await StepOfAsync(history, past, history.Changes.Count, current, conflict);
    }

    private async Task<UndoStep> StepOfAsync(
        KeyHistory history, Verdict past, int end, ReadResult current, Obstacle? conflict)
    {
        if (past.Record is { } record) past = past with { Record = await WithValueAsync(history, record, current) };
        return UndoStep.Of(history, past, end, current, conflict, nowMs);
    }

    /// <summary>A large value enters the history only when it is replaced.</summary>
    private Task<RecordedChange> WithValueAsync(KeyHistory history, RecordedChange change, in ReadResult current) =>
        current.Revision == change.Revision ? Task.FromResult(change) : histories.WithValueAsync(history.Key, change);

    /// <summary>Returns the record that a rollback wants. Only a revision replaces an unrecorded write.</summary>
    private Verdict TargetOf(KeyHistory history, HistoryPoint? point)
    {
        var count = history.Changes.Count;
        if (point is null && count == 0) return Verdict.Of(Obstacle.NoChange(history));
        var gap = history.Changes.ToList().FindLastIndex(change => change.Kind == RecordedChangeKind.Baseline);
        var past = point is null ? Verdict.Before(history, count - 1) : Verdict.At(history, point, nowMs);
        var endsWithGap = gap > 0 && gap == count - 1 && (history.IsManual || point is null);
        return endsWithGap && point?.Version is null ? Verdict.Of(Obstacle.WrittenByProgram(history.Key)) : past;
    }

    /// <summary>A gap between two absences may be no more than a repeated deletion.</summary>
    private static bool ShowsProgram(KeyHistory history, int position) =>
        history.Changes[position] is { Kind: RecordedChangeKind.Baseline } gap
        && (gap.Found || history.Changes[position - 1].IsLiveAt(gap.TimeMs));

    private IAsyncEnumerable<KeyHistoryReply> PagesAsync(KeyHistoryRequest request) => Scopes
        .Where(scope => scope.Span.StartsWith(request.Prefix.Span)).DefaultIfEmpty(request.Prefix).ToAsyncEnumerable()
        .SelectMany(scope => histories.PagesAsync(request with { Prefix = scope })).Select(step => step.Page);

    private async IAsyncEnumerable<KeyHistoryReply> ScanAsync(KeyHistoryRequest request, UndoPlan plan)
    {
        await foreach (var page in PagesAsync(request))
        {
            if (page.Policies.Version >= plan.Policies.Version) plan.Policies = page.Policies;
            if (page.Keys is [var any, ..]) plan.Rooms[KeyPartition.Of(any.Key.Span, histories.Partitions)] = page.Room;
            yield return page;
        }
    }

    private async Task AddAsync(UndoPlan plan, KeyHistory[] keys, Func<KeyHistory, ReadResult, Task<UndoStep?>> stepOf)
    {
        foreach (var (history, current) in keys.Zip(await read(Array.ConvertAll(keys, history => history.Key))))
        {
            if (current.Error != KvError.None) throw current.Failure;
            if (await stepOf(history, current) is not { } step) continue;
            Reserve?.Invoke(StepBytes + step.Key.Length + (step.Write?.Value.Length ?? 0));
            plan.Steps.Add(step);
        }
    }

    /// <param name="skipping">What --skip-incomplete would do. Null if it would not help.</param>
    private void RequireComplete(UndoPlan plan, Func<Obstacle, bool> refuses, string? skipping, CommandList? commands = null)
    {
        var obstacles = plan.Steps.Select(step => step.Obstacle).OfType<Obstacle>().Where(refuses).ToList();
        if (SkipsIncomplete || obstacles is not [var first, ..]) return;
        if (obstacles.Count > 1)
            first = first with { Reason = $"{first.Reason}. Further keys that cannot be restored: {obstacles.Count - 1}" };
        if (skipping is not null)
            first = first with { Advice = $"{first.Advice}\n  --skip-incomplete {skipping}; with --plan, it only lists them" };
        throw Refusals.Of(first, commands);
    }

    private static IEnumerable<RecordedChange> ChangesAfter(KeyHistory history, HistoryPoint point) =>
        history.Changes.Where(change => !point.Follows(change));
}
