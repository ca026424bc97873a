using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>One version of a command's configuration.</summary>
/// <param name="Records">Those of each prefix, as they are stored.</param>
/// <param name="Variables">What they have become. They may hold the clear text of secrets.</param>
/// <param name="IsStale">Whether the cluster may have had other records.</param>
internal sealed record ValueSet(
    ScanRecord[][] Records, IReadOnlyList<(string Name, string Value)> Variables, bool IsStale = false)
{
    /// <summary>
    /// Names a prefix that is empty in the cluster and has its old records here, and the remedy. Or null.
    /// </summary>
    public string? KeptPrefix { get; init; }

    /// <summary>Whether they come from the watches, which will bring each later change.</summary>
    public bool IsWatched { get; init; }

    /// <summary>Those of the reading that the values come from, if it has some.</summary>
    public RecordDigest[]? Digests { get; init; }

    public bool HasVariablesOf(ValueSet? other) => other is not null && Variables.SequenceEqual(other.Variables);

    /// <summary>Revisions do not count.</summary>
    public bool HasRecordsOf(ValueSet other) =>
        Records.Zip(other.Records).All(part => RecordWatcher.HaveEqualValues(part.First, part.Second));

    public string NamesChangedSince(ValueSet before)
    {
        var changed = Variables.Except(before.Variables).Concat(before.Variables.Except(Variables));
        return EscapedText.Shortened(string.Join(", ", changed.Select(variable => variable.Name).Distinct()));
    }

    /// <summary>Returns those of other records that are missing here, or have another value.</summary>
    public IEnumerable<ScanRecord> ChangesIn(ScanRecord[][] records)
    {
        var own = ByKey();
        return records.SelectMany(part => part)
            .Where(record => !own[record.Key].Any(old => RecordWatcher.HaveEqualValues(old, record)));
    }

    /// <summary>Whether one of these records has another revision here.</summary>
    public bool RewritesAny(IEnumerable<ScanRecord> records)
    {
        var own = ByKey();
        return records.Any(record => own[record.Key].Any(next => next.Revision != record.Revision));
    }

    private ILookup<ReadOnlyMemory<byte>, ScanRecord> ByKey() =>
        Records.SelectMany(part => part).ToLookup(record => record.Key, KeyComparer.Instance);
}
