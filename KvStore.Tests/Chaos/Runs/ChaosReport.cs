using System.Globalization;
using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>What came of a run.</summary>
/// <param name="Checks">The names of all that was checked.</param>
/// <param name="Cut">Fast writes that were acknowledged and cut by a new leader.</param>
/// <param name="Healings">How each split of a sequence healed.</param>
/// <param name="Coordination">What the watchers, counters and lock contenders did.</param>
internal sealed record ChaosReport(
    ChaosOptions Options, int Nodes, double Seconds, ObservedHistory History, IReadOnlyList<FaultFigures> Faults, IReadOnlyList<string> Checks,
    IReadOnlyList<Violation> Violations, int Cut,
    IReadOnlyList<Healing> Healings, string Coordination)
{
    /// <summary>The end of every report: the violations, how to repeat the run, and the line that counts the checks.</summary>
    public static string Verdict(ChaosOptions options, IReadOnlyList<string> checks, IReadOnlyCollection<Violation> violations)
    {
        var failed = violations.Select(violation => violation.Check).Distinct().ToList();
        var lines = violations.Select(violation => $"VIOLATION {violation.Check}: {violation.Text}").ToList();
        if (failed.Count > 0) lines.Add($"again: {options.Command()}");
        return string.Join('\n', lines.Append($"{checks.Except(failed).Count()} passed, {failed.Count} failed"));
    }

    public string Text()
    {
        var text = new StringBuilder();
        text.AppendLine(CultureInfo.InvariantCulture,
            $"{Nodes} nodes, {Seconds:F0} s, {History.Writes.Count + History.Reads.Count + History.ReadErrors.Count} operations, "
            + $"{Faults.Where(f => f.Kind != FaultSpan.TwoAtOnce).Sum(f => f.Alone + f.Paired)} faults, {Violations.Count} violations");
        text.AppendLine().AppendLine(CultureInfo.InvariantCulture, $"{"writes",-22}{"applied",10}{"condition",11}{"refused",10}{"unknown",10}");
        foreach (var kind in History.Writes.GroupBy(NameOf).OrderBy(g => g.Key, StringComparer.Ordinal))
            text.AppendLine(CultureInfo.InvariantCulture, $"{kind.Key,-22}{kind.Count(w => w.IsApplied),10}{kind.Count(IsMet),11}"
                + $"{kind.Count(w => w.Outcome == Outcome.NotApplied && !IsMet(w)),10}{kind.Count(w => w.Outcome == Outcome.Unknown),10}");
        text.AppendLine(CultureInfo.InvariantCulture, $"fast writes acknowledged and cut by a new leader: {Cut}");
        var early = History.Writes.Count(w => w is { IsApplied: true, IsStrong: true } && !w.AckedBy.Contains(w.Primary));
        text.AppendLine(CultureInfo.InvariantCulture, $"strong writes acknowledged before the primary's sync: {early}");
        AppendFates(text);
        text.AppendLine().AppendLine(CultureInfo.InvariantCulture, $"{"reads",-22}{"answered",10}");
        foreach (var kind in History.Reads.GroupBy(r => $"{r.Consistency.Name()} {(r.IsScan ? "scan, per key" : "get")}")
            .OrderBy(g => g.Key, StringComparer.Ordinal))
            text.AppendLine(CultureInfo.InvariantCulture, $"{kind.Key,-22}{kind.Count(),10}");
        text.AppendLine(CultureInfo.InvariantCulture, $"{"failed",-22}{History.ReadErrors.Count,10}");
        text.AppendLine()
            .AppendLine(CultureInfo.InvariantCulture, $"{"faults",-22}{"alone",8}{"paired",8}{"longest without strong writes",32}{"of that after the end",24}");
        foreach (var kind in Faults)
            text.AppendLine(CultureInfo.InvariantCulture,
                $"{kind.Kind,-22}{kind.Alone,8}{kind.Paired,8}{kind.Longest,32}{kind.LongestAfterSeconds,22:F2} "
                + $"s{(kind.Kind == FaultSpan.TwoAtOnce ? $"  {kind.Worst}" : "")}");
        return text.AppendLine().AppendLine(Coordination).AppendLine().Append(Verdict(Options, Checks, Violations)).ToString();
    }

    private void AppendFates(StringBuilder text)
    {
        text.AppendLine().AppendLine(CultureInfo.InvariantCulture,
            $"{"acknowledged writes",-22}{"all",10}{"present",10}{"overwritten",13}{"by a late write",17}{"in the journal",16}{"disk lost",11}{"missing",9}");
        foreach (var mode in new WriteFates(History).All.GroupBy(each => each.Write.Mode).OrderBy(g => g.Key))
        {
            var fates = mode.CountBy(each => each.Fate).ToDictionary();
            text.AppendLine(CultureInfo.InvariantCulture,
                $"{mode.Key.Name(),-22}{mode.Count(),10}{Count(WriteFate.Present),10}{Count(WriteFate.Overwritten),13}"
                + $"{Count(WriteFate.OverwrittenLate),17}{Count(WriteFate.InJournal),16}{Count(WriteFate.LostWithDisk),11}{Count(WriteFate.Missing),9}");
            int Count(WriteFate fate) => fates.GetValueOrDefault(fate);
        }

        foreach (var healing in Healings)
        {
            var (split, seconds) = (healing.Split, (healing.Split.EndNs - healing.Split.BeginNs) / 1e9);
            var during = History.Writes.Where(w => w.IsApplied && w.CompletedNs >= split.BeginNs && w.CompletedNs <= split.EndNs).ToList();
            text.AppendLine(CultureInfo.InvariantCulture,
                $"{split}: in {seconds:F0} s, {during.Count(w => w.IsStrong) / seconds:F0} strong and {during.Count(w => !w.IsStrong) / seconds:F0} fast "
                + $"writes a second; {during.Count(w => w.IsDetached)} without a primary");
            text.AppendLine(CultureInfo.InvariantCulture,
                $"  all replicas had everything {healing.Seconds:F1} s later; the fullest node stored {healing.StoredBytes >> 20} MiB");
        }
    }

    private static string NameOf(ObservedWrite write) =>
        $"{write.Mode.Name()} {(write.Value is null ? "delete" : "put")}{(write.Condition.Kind == ConditionKind.None ? "" : " if")}";

    private static bool IsMet(ObservedWrite write) => write.Error == KvError.ConditionFailed;
}
