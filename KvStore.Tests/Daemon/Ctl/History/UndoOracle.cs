using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>
/// What really happened to some keys, and what an undo or a rollback may therefore do. It knows nothing of histories.
/// A state has each key, with null if it is absent or leased.
/// </summary>
internal sealed class UndoOracle
{
    private readonly List<Write> _writes = [];

    /// <summary>The true time and the state before each step.</summary>
    public List<(long AtMs, Dictionary<string, Record?> State)> Marks { get; } = [];

    public IEnumerable<string> Ids => _writes.Select(write => write.Id).OfType<string>().Distinct();

    public IEnumerable<ulong> Expiries => _writes.Select(write => write.New?.ExpiresAtMs).OfType<ulong>();

    public static Record? Live(Record? record, ulong nowMs) => record?.ExpiresAtMs <= nowMs ? null : record;

    /// <param name="isRecorded">Whether the policy of that moment records such a write.</param>
    public void Note(string key, Record? old, Record? written, string? id, bool isRecorded)
    {
        if (old is not null || written is not null) _writes.Add(new Write(Marks.Count, key, old, written, id, isRecorded));
    }

    public int KeysOf(string id) => _writes.Count(write => write.Id == id);

    /// <summary>Whether a write that no history records has removed a key's record after a mark.</summary>
    public bool HasUnrecordedRemoval(string key, int mark) =>
        _writes.Exists(write => write.Step > mark && write.Key == key && !write.IsRecorded && write.New is not { ExpiresAtMs: null });

    public Goal OfUndo(string id, Dictionary<string, Record?> state, ulong nowMs)
    {
        var writes = _writes.FindAll(write => write.Id == id);
        var free = writes.Where(write => state[write.Key] == Live(write.New, nowMs) && write.Old == Live(write.Old, nowMs));
        return new Goal(writes.ToDictionary(write => write.Key, write => Live(write.Old, nowMs)), [.. free.Select(write => write.Key)]);
    }

    /// <summary>A rollback concerns the keys with recorded changes, and replaces no write that is not recorded.</summary>
    public Goal OfRollback(int mark, string prefix, Dictionary<string, Record?> state, ulong nowMs)
    {
        var keys = _writes.Where(write => write.Step > mark && write.IsRecorded).Select(write => write.Key)
            .Where(key => key.StartsWith(prefix, StringComparison.Ordinal)).Distinct().ToList();
        var free = keys.Where(key => state[key] is null || _writes.FindLast(write => write.Key == key)!.IsRecorded);
        return new Goal(keys.ToDictionary(key => key, key => Live(Marks[mark].State[key], nowMs)), [.. free]);
    }

    public override string ToString() => string.Join('\n', _writes);

    internal sealed record Record(string Value, ulong? ExpiresAtMs = null);

    /// <param name="Free">The keys that the command may write.</param>
    internal sealed record Goal(Dictionary<string, Record?> Wanted, HashSet<string> Free)
    {
        public bool IsPossible(Dictionary<string, Record?> state) =>
            Wanted.All(wanted => Free.Contains(wanted.Key) || state[wanted.Key] == wanted.Value);

        public void Judge(Dictionary<string, Record?> state, Dictionary<string, Record?> writes, bool isSuccess, string question)
        {
            foreach (var (key, record) in writes)
                (Free.Contains(key) && record == Wanted[key]).ShouldBeTrue($"{question}: wrong write of {key}: {record}");
            foreach (var (key, record) in isSuccess ? Wanted : [])
                writes.GetValueOrDefault(key, state[key]).ShouldBe(record, $"{question}: false success for {key}");
        }
    }

    private sealed record Write(int Step, string Key, Record? Old, Record? New, string? Id, bool IsRecorded);
}
