using System.Globalization;
using System.Text;
using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Coordination;
using KvStore.Tests.Simulation.Etcd;
using KvStore.Tests.Simulation.Floods;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Sums of many runs.</summary>
internal sealed class SimulationTally
{
    private readonly SortedDictionary<FaultKind, int> _faults = [];
    private long _applied;
    private long _notApplied;
    private long _unknown;
    private long _reads;
    private long _batches;
    private long _refusedBatches;
    private long _fastBatches;
    private long _getsOfMany;
    private long _laterPages;
    private long _cut;
    private long _fragments;
    private long _merged;
    private long _detached;
    private long _toldLater;
    private long _conflicts;
    private int _slowerDisks;
    private ulong _steps;
    private CoordinationCounts _coordination;

    public SortedDictionary<string, int> Operations { get; } = new(StringComparer.Ordinal);

    public IReadOnlyDictionary<FaultKind, int> Faults => _faults;

    public int Runs { get; private set; }

    public EtcdCounts Etcd { get; private set; }

    public AgeCounts Age { get; private set; }

    public FloodCounts Floods { get; private set; }

    public int Failed { get; private set; }

    public void Add(RunResult result)
    {
        Runs++;
        if (!result.IsClean) Failed++;
        _applied += result.Applied;
        _notApplied += result.NotApplied;
        _unknown += result.Unknown;
        _reads += result.Reads;
        _batches += result.Batches;
        _refusedBatches += result.RefusedBatches;
        _fastBatches += result.FastBatches;
        _getsOfMany += result.GetsOfMany;
        _laterPages += result.LaterPages;
        _cut += result.CutFastWrites;
        _fragments += result.Fragments;
        _merged += result.Merged;
        _detached += result.Detached;
        _toldLater += result.ToldLater;
        _conflicts += result.Conflicts;
        if (result.ReportedSlowerDisk) _slowerDisks++;
        _steps += result.Steps;
        _coordination = _coordination.Plus(result.Coordination);
        Age = Age.Plus(result.Age);
        Floods = Floods.Plus(result.Floods);
        Etcd = Etcd.Plus(result.Etcd);
        foreach (var operation in result.Operations) Operations[operation] = Operations.GetValueOrDefault(operation) + 1;
        foreach (var (kind, count) in result.Faults) _faults[kind] = _faults.GetValueOrDefault(kind) + count;
    }

    /// <summary>What a hundred seeds and more cannot do without.</summary>
    public IEnumerable<string> Gaps()
    {
        if (_applied < 1_000L * Runs) yield return $"only {_applied} writes applied";
        if (_notApplied < 100L * Runs) yield return $"only {_notApplied} writes refused";
        if (_unknown < 5L * Runs) yield return $"only {_unknown} writes of unknown outcome";
        if (_toldLater < Runs) yield return $"only {_toldLater} writes whose outcome a repeat has told";
        if (_reads < 3_000L * Runs) yield return $"only {_reads} reads answered";
        if (_batches < 10L * Runs) yield return $"only {_batches} batches applied";
        if (_refusedBatches < Runs) yield return $"only {_refusedBatches} batches refused because a condition did not hold";
        if (_fastBatches < 10L * Runs) yield return $"only {_fastBatches} fast batches acknowledged";
        if (_getsOfMany < 10L * Runs) yield return $"only {_getsOfMany} gets of several keys answered";
        if (_laterPages < 10L * Runs) yield return $"only {_laterPages} pages after a first one";
        if (_slowerDisks < Runs / 10) yield return $"only {_slowerDisks} runs that reported a slower disk";
        if (_cut == 0) yield return "no fast write cut";
        if (_detached < Runs) yield return $"only {_detached} writes taken without a primary";
        if (_conflicts == 0 || _merged == _conflicts) yield return $"{_merged} writes merged, {_conflicts} of them in conflict";
        if (_fragments < 100L * Runs) yield return $"only {_fragments} fragments of large frames";
        if (!_coordination.IsEnoughFor(Runs)) yield return $"only {_coordination}";
        foreach (var kind in FaultPlan.Kinds)
            if (!_faults.ContainsKey(kind)) yield return $"no {kind}";
    }

    public string Text(int seconds, TimeSpan elapsed)
    {
        var text = new StringBuilder();
        text.AppendLine(CultureInfo.InvariantCulture,
            $"{Runs} runs of {seconds} s in {elapsed.TotalSeconds:F1} s: {Runs * seconds / elapsed.TotalSeconds:F0} times as fast as real time, "
            + $"{_steps} events; {_slowerDisks} runs reported a slower disk");
        text.AppendLine(CultureInfo.InvariantCulture,
            $"writes: {_applied} applied, {_notApplied} not applied, {_unknown} unknown, {_toldLater} told by a repeat; "
            + $"{_batches} batches applied, {_fastBatches} of them fast, {_refusedBatches} refused by a condition; "
            + $"{_cut} fast ones acknowledged and cut, {_detached} taken without a primary, {_merged} merged, {_conflicts} of them in conflict; reads: "
            + $"{_reads}, {_getsOfMany} gets of several keys, {_laterPages} pages after a first one; {_fragments} fragments of large frames");
        text.AppendLine(CultureInfo.InvariantCulture, $"coordination: {_coordination}");
        if (Age.Runs > 0) text.AppendLine(CultureInfo.InvariantCulture, $"age: {Age}");
        if (Floods.Sent > 0) text.AppendLine(CultureInfo.InvariantCulture, $"floods: {Floods}");
        if (Etcd.Runs > 0) text.AppendLine(CultureInfo.InvariantCulture, $"etcd: {Etcd}");
        text.AppendLine(CultureInfo.InvariantCulture, $"operations: {string.Join(", ", Operations.Select(each => $"{each.Key} {each.Value}"))}");
        text.Append(CultureInfo.InvariantCulture, $"faults: {string.Join(", ", _faults.Select(f => $"{f.Key} {f.Value}"))}");
        return text.ToString();
    }
}
