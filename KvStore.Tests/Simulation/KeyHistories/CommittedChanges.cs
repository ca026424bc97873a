using System.Text;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Coordination;
using Shouldly;

namespace KvStore.Tests.Simulation.KeyHistories;

/// <summary>The changes that the committed log of a partition makes to each key, by the model and not by the state machine.</summary>
internal sealed class CommittedChanges
{
    private readonly Dictionary<string, List<Change>> _changes = [];

    /// <param name="store">Its conflict journal says which merges have lost.</param>
    public CommittedChanges(SentLog log, PartitionStore store)
    {
        using var system = store.PinSystem();
        var lost = ConflictJournal.ListFrom(system, default, nowMs: 0);
        lost.More.ShouldBeFalse();
        var marks = new Dictionary<NodeId, ulong>();
        var wins = false;
        var model = new PartitionModel((_, _) => wins);
        foreach (var (entry, _) in log.Through(store.Id, store.Applied.Term, store.Applied.Index))
        {
            var (header, before) = (EntryHeader.Read(entry.Payload), model.States[^1]);
            if (header.Kind == EntryKind.Merge)
            {
                var write = MergeHead.Read(entry.Payload);
                var operations = EntryOperations.OfMerge(entry.Payload);
                operations.MoveNext();
                var (key, value) = (Encoding.UTF8.GetString(operations.Current.Key), Encoding.UTF8.GetString(operations.Current.Value));
                wins = write.Time > marks.GetValueOrDefault(write.Node) && before.Records.GetValueOrDefault(key).Value != value
                    && !lost.Conflicts.Any(kept => kept.Id.Index == entry.Index && kept.Conflict.Ticks == write.Time);
                marks[write.Node] = Math.Max(write.Time, marks.GetValueOrDefault(write.Node));
                Merges += wins ? 1 : 0;
            }

            model.Apply(entry, 0);
            if (model.States[^1] is var after && after.Index == entry.Index) Add(before, after, header.Ticks >> 16);
        }
    }

    public int Merges { get; }

    /// <summary>Returns the keys that have changed after a time.</summary>
    public IEnumerable<string> KeysSince(long timeMs) => _changes.Where(key => key.Value[^1].TimeMs > timeMs).Select(key => key.Key);

    /// <summary>Checks that a history has each change since the time that it names, and no other.</summary>
    /// <param name="isFinal">Whether it was read after the last change.</param>
    public void Check(KeyHistory history, bool isFinal)
    {
        history = InLogTime(history);
        var key = Encoding.UTF8.GetString(history.Key.Span);
        var all = _changes.GetValueOrDefault(key) ?? [];
        var shown = history.Changes.Where(change => change is not { Kind: RecordedChangeKind.Purge, Found: false }).ToList();
        var (first, last) = shown.Count == 0 ? (ulong.MaxValue, 0UL) : (shown[0].Revision.Index, shown[^1].Revision.Index);
        var due = all.FindAll(change => (change.Index >= first || change.TimeMs > history.CompleteSinceMs) && (isFinal || change.Index <= last));

        // A key that has not changed since has only its record, whose value is gone after its expiry.
        if (shown is [{ Kind: RecordedChangeKind.Baseline, ExpiresAtMs: not null, Value: null }] && due is [var only]) due = [only with { Value = null }];
        shown.Select(change => (change.Revision.Index, TextOf(change), change.ExpiresAtMs ?? 0))
            .ShouldBe(due.Select(change => (change.Index, change.Value, change.ExpiresAtMs)), $"{key}, complete since {history.CompleteSinceMs}");
        foreach (var (change, committed) in shown.Zip(due).Where(pair => pair.First.Kind is RecordedChangeKind.Put or RecordedChangeKind.Delete))
        {
            change.TimeMs.ShouldBe(committed.TimeMs, key);
            if (change.By.Kind != AuthorKind.Unknown && committed.Value is { } value) value.ShouldStartWith($"{change.By.Name}.");
        }

        // A rollback restores the record that the history shows at its earliest time.
        if (!isFinal) return;
        var then = all.FindLast(change => change.TimeMs <= history.CompleteSinceMs);
        var isLive = then is { Value: not null } && !(then.ExpiresAtMs != 0 && (long)then.ExpiresAtMs <= history.CompleteSinceMs);
        if (!(isLive && then!.ExpiresAtMs != 0)) (history.At(history.CompleteSinceMs)?.Revision.Index).ShouldBe(isLive ? then!.Index : null, key);
    }

    /// <summary>The model has log times. UndoModelTests checks the times of the clock.</summary>
    private static KeyHistory InLogTime(KeyHistory history) => history with
    {
        CompleteSinceMs = history.Changes is [{ Kind: not RecordedChangeKind.Baseline } first, ..] && first.LoggedByMs == history.CompleteSinceMs
            ? first.LogMs
            : history.CompleteSinceMs,
        Changes = [.. history.Changes.Select(change => change.Kind == RecordedChangeKind.Baseline ? change : change with { TimeMs = change.LogMs })],
    };

    private static string? TextOf(RecordedChange change) => change.Value is { } value ? Encoding.UTF8.GetString(value.Span) : null;

    private void Add(ModelState before, ModelState after, ulong nowMs)
    {
        foreach (var key in after.Changes.Select(change => change.Key).Distinct())
        {
            if (LiveIn(after) is var record && record is null && LiveIn(before) is null) continue;
            if (!_changes.TryGetValue(key, out var changes)) _changes[key] = changes = [];
            changes.Add(new Change(after.Index, (long)nowMs, record?.Value, record?.ExpiresAtMs ?? 0));

            ModelRecord? LiveIn(ModelState state) =>
                state.Records.TryGetValue(key, out var found) && found.Lease == 0 && !found.IsExpired(nowMs) ? found : null;
        }
    }

    private sealed record Change(ulong Index, long TimeMs, string? Value, ulong ExpiresAtMs);
}
