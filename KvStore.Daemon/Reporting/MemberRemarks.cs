using KvStore.Core.Health;

namespace KvStore.Daemon.Reporting;

/// <summary>
/// The paragraphs of a status about its members. Those that are down together, or wait for the same rebuild, share one.
/// </summary>
internal static class MemberRemarks
{
    public static IEnumerable<(int Severity, string Text)> Of(ClusterHealth cluster)
    {
        var shown = new HashSet<string>();
        foreach (var group in MemberGroup.Of(cluster, cluster.Members, KeyOf))
        {
            var first = group.First;
            var advice = group.Members.Count > 1 ? first.SharedAdvice : first.Findings[0].Advice;
            if (!advice.Contains(first.RebuildNote, StringComparison.Ordinal) && shown.Add(first.RebuildNote))
                advice = $"{advice} {first.RebuildNote}".TrimStart();
            if (group.Members.Count > 1 && advice.Length > 0)
                advice = $"For each node: {char.ToLowerInvariant(advice[0])}{advice[1..]}";
            var details = Details(group);
            if (details.Length + advice.Length > 0)
                yield return ((int)first.State, $"{Headline(group)}{details}. {advice}".TrimEnd());
            foreach (var member in group.Members)
            {
                foreach (var finding in member.Findings.Skip(1).Where(finding => finding.Advice.Length > 0))
                    yield return ((int)finding.State, $"{member.Member.Name} {finding.What}. {finding.Advice}");
            }
        }
    }

    private static object? KeyOf(MemberHealth member) =>
        member.RebuildNote.Length > 0 ? (member.Findings[0].What, member.SharedAdvice, member.RebuildNote) : null;

    /// <summary>A name keeps its case at the start of a sentence.</summary>
    private static string Headline(MemberGroup group) =>
        group.Zone is null && group.Clause.StartsWith(group.Names, StringComparison.Ordinal)
            ? group.Clause
            : HumanText.Capital(group.Clause);

    /// <summary>In parentheses: the nodes of a zone, and why the first node did not answer.</summary>
    private static string Details(MemberGroup group)
    {
        var first = group.First;
        List<string> details = group.Zone is null ? [] : [group.Names];
        if (first is { State: HealthState.Down or HealthState.Silent, IsVacant: false, Failure.Length: > 0 })
            details.Add(group.Members.Count > 1 ? $"for {first.Member.Name}: {first.Failure}" : first.Failure);
        return details.Count == 0 ? "" : $" ({string.Join("; ", details)})";
    }
}
