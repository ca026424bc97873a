using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Health;

/// <summary>Finds mistakes in the names of zones. Each name counts as a site, so a misspelt one costs protection.</summary>
internal static class ZoneNames
{
    /// <summary>Shorter words often differ in one letter on purpose, as codes of airports and countries do.</summary>
    private const int MinMisspeltLength = 5;

    private const string Rename = "'sudo kvctl cluster rebalance --zone NODE=ZONE'";

    /// <summary>Says which zones a change adds or ends, as whole sentences.</summary>
    public static IEnumerable<string> Changes(IEnumerable<string> before, IEnumerable<string> after)
    {
        var (old, next) = (Sorted(before), Sorted(after));

        // Zones count only while every member has one.
        if (!before.Contains(""))
        {
            foreach (var zone in next.Except(old))
                yield return $"This adds the zone {zone}. The zones so far: {Spoken.And(old)}.";
        }

        var risk = next.Count < Math.Min(old.Count, Limits.Replicas)
            ? " The loss of one zone can then stop partitions."
            : "";
        foreach (var zone in old.Except(next))
            yield return $"This ends the zone {zone}, because no member stays in it.{risk}";
        foreach (var (what, advice) in Twins(next).Except(Twins(old))) yield return $"{what}. {advice}";
    }

    /// <summary>The same for a join or a replacement that has begun.</summary>
    public static IEnumerable<string> Changes(TopologyReply topology, ClusterOperation operation)
    {
        var before = topology.Members.Where(member => member.Node != operation.Brings
            && (member.State != MemberState.Leaving || member.Node == operation.Node));

        // A member that is replaced at its own address is removed at once, and its successor has its zone.
        var isKnown = topology.Members.Any(member => member.Node == operation.Node);
        return isKnown ? Changes(before.Select(member => member.Zone), Staying(topology)) : [];
    }

    /// <summary>Names the zones that seem to be one, and says what to do.</summary>
    public static IEnumerable<(string What, string Advice)> TwinsOf(TopologyReply topology) =>
        Twins(Sorted(Staying(topology)));

    /// <summary>Names two zones that seem to be one, and that a change would bring together. Null if none.</summary>
    public static string? NewTwins(TopologyReply topology, IEnumerable<(string Node, string Zone)> changes)
    {
        var after = topology.Members.Where(member => member.State != MemberState.Leaving)
            .Select(member => changes.LastOrDefault(change => change.Node == member.Name).Zone ?? member.Zone);
        return Twins(Sorted(after)).Except(TwinsOf(topology)).Select(twins => twins.What).FirstOrDefault();
    }

    /// <summary>Names the members whose setting differs from their zone, as whole sentences.</summary>
    public static IEnumerable<string> IgnoredSettings(ClusterHealth cluster) =>
        from health in cluster.Members
        let member = health.Member
        let configured = health.Status?.ConfiguredZone ?? ""
        where configured.Length > 0 && member.Zone.Length > 0 && configured != member.Zone
        select $"{member.Name} is in zone {member.Zone}, but its node.zone is {configured}. "
            + $"The setting counts only when a node joins. Correct it, or change the zone with {Rename}.";

    /// <summary>
    /// Whether two names differ only in case and punctuation, or by one typing error within a word. Names that are
    /// numbered or lettered, such as rack1 and rack2, or sitea and siteb, are no twins.
    /// </summary>
    public static bool AreTwins(string one, string other)
    {
        var (words, others) = (WordsOf(one), WordsOf(other));
        if (!words.Where(IsNumber).SequenceEqual(others.Where(IsNumber))) return false;
        if (string.Concat(words) == string.Concat(others)) return words.Count > 0;
        return words.Count == others.Count
            && words.Zip(others).Where(pair => pair.First != pair.Second).ToList() is [var (first, second)]
            && IsMisspelt(first, second);
    }

    private static IEnumerable<string> Staying(TopologyReply topology) =>
        topology.Members.Where(member => member.State != MemberState.Leaving).Select(member => member.Zone);

    private static List<string> Sorted(IEnumerable<string> zones) =>
        [.. zones.Except([""]).Order(StringComparer.Ordinal)];

    private static IEnumerable<(string What, string Advice)> Twins(List<string> zones) =>
        from one in zones.Index()
        from other in zones.Skip(one.Index + 1)
        where AreTwins(one.Item, other)
        select (
            $"The zones '{one.Item}' and '{other}' have similar names, but count as two sites",
            $"If they are one site, its loss may stop partitions: correct node.zone, and run {Rename}.");

    private static bool IsNumber(string word) => char.IsDigit(word[0]);

    /// <summary>Splits a name into runs of letters in lower case, and numbers without leading zeros.</summary>
    private static List<string> WordsOf(string name)
    {
        var words = new List<string>();
        for (var at = 0; at < name.Length;)
        {
            Func<char, bool> isAlike = char.IsDigit(name[at]) ? char.IsDigit : char.IsLetter;
            var word = string.Concat(name.Skip(at).TakeWhile(isAlike));
            if (word.Length > 0) words.Add(word.ToLowerInvariant().TrimStart('0').PadLeft(1, '0'));
            at += Math.Max(1, word.Length);
        }

        return words;
    }

    /// <summary>Whether one letter is missing, swapped with the next, or wrong.</summary>
    private static bool IsMisspelt(string one, string other)
    {
        if (one.Length < other.Length) (one, other) = (other, one);
        var at = one.AsSpan().CommonPrefixLength(other);
        var isLong = one.Length >= MinMisspeltLength;
        if (one.Length > other.Length) return isLong && one.Remove(at, 1) == other;

        // A last letter from a to h or from x to z is no typing error, as in sitea and siteb.
        if (at == one.Length - 1) return isLong && one[at] is > 'h' and < 'x' && other[at] is > 'h' and < 'x';
        var isSwapped = one.Remove(at, 1).Insert(at + 1, $"{one[at]}") == other;
        return isSwapped ? one.Length >= MinMisspeltLength - 1 : isLong && one[(at + 1)..] == other[(at + 1)..];
    }
}
