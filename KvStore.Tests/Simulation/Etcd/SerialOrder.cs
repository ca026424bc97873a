using System.Collections.Immutable;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>A <see cref="HistoryChange"/> that is compared by its content.</summary>
/// <param name="Record">Its version is 0 for a deletion.</param>
internal sealed record RowChange(KeyValue Record, KeyValue? Previous, bool ByLease)
{
    public static RowChange Of(HistoryChange change) =>
        new(KeyValues.Of(change.Key, change.Record), change.Previous is { } previous ? KeyValues.Of(change.Key, previous) : null, change.ByLease);

    public static string Show(IEnumerable<RowChange> changes) => SeenCall.Show($"[{string.Join(", ", changes)}]");
}

/// <param name="Entry">kvd's own revision of the write.</param>
internal sealed record Row(long Revision, WireRevision Entry, List<RowChange> Changes)
{
    /// <summary>The lease whose end has made the row, or 0.</summary>
    public long EndedLease => Changes is [{ ByLease: true, Previous: { } first }, ..] ? first.Lease : 0;

    /// <summary>The end of a lease deletes its keys in any order.</summary>
    public bool Has(List<RowChange> changes) =>
        changes.Count > 0 && changes.SequenceEqual(EndedLease == 0 ? Changes : Changes.OrderBy(one => one.Record.Key.ToStringUtf8(), StringComparer.Ordinal));

    public override string ToString() => $"row {Revision} at {Entry} {RowChange.Show(Changes)}";
}

/// <summary>The final history, and the records after each of its rows. Revisions have no gaps, so it is the only order that can explain the calls.</summary>
internal sealed class SerialOrder
{
    private readonly List<Row> _rows = [new(1, WireRevision.None, [])];
    private readonly List<ImmutableSortedDictionary<string, KeyValue>> _states = [ImmutableSortedDictionary.Create<string, KeyValue>(StringComparer.Ordinal)];

    public long Last => _rows.Count;

    /// <summary>All but the first, which is empty.</summary>
    public IEnumerable<Row> Rows => _rows.Skip(1);

    public Row RowAt(long revision) => _rows[(int)revision - 1];

    public ImmutableSortedDictionary<string, KeyValue> StateAt(long revision) => _states[(int)revision - 1];

    /// <summary>Returns the revision after an entry of the log.</summary>
    public long RevisionAfter(ulong index) => _rows.FindLastIndex(row => row.Entry.Index <= index) + 1;

    /// <summary>Appends the next row. Returns why it cannot follow the others, or null.</summary>
    public string? Add(IReadOnlyList<HistoryChange> changes)
    {
        if (changes.Count == 0) return $"row {Last + 1} is empty";
        var (row, state) = (new Row(Last + 1, changes[0].Record.Revision, [.. changes.Select(RowChange.Of)]), _states[^1]);
        if (row.Entry.Index <= _rows[^1].Entry.Index) return $"{row} does not follow {_rows[^1]} in the log";
        foreach (var (record, previous, _) in row.Changes)
        {
            var key = record.Key.ToStringUtf8();
            if (!Equals(previous, state.GetValueOrDefault(key))) return $"{row} does not follow {SeenCall.Show(state.GetValueOrDefault(key))}";
            state = record.Version == 0 ? state.Remove(key) : state.SetItem(key, record);
        }

        _rows.Add(row);
        _states.Add(state);
        return null;
    }
}
