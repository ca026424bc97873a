using System.Text.RegularExpressions;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// Finds in the nodes' logs the replicas that were repaired from snapshots. It is for clusters in which no replica is new, or so far behind that it needs a
/// snapshot.
/// </summary>
internal static partial class Repairs
{
    /// <summary>
    /// The repairs of replicas that had not said before that they need one. A replica says so when it halts, and when it cannot read some of its records.
    /// One repair settles everything that it has said.
    /// </summary>
    public static List<string> WithoutReason(IEnumerable<string> timeline)
    {
        var waiting = new HashSet<(string Node, string Partition)>();
        var unwanted = new List<string>();
        foreach (var line in timeline)
        {
            if (Event().Match(line) is not { Success: true } match) continue;
            var replica = (match.Groups["node"].Value, match.Groups["partition"].Value);
            if (!match.Groups["repaired"].Success) waiting.Add(replica);
            else if (!waiting.Remove(replica)) unwanted.Add(line);
        }

        return unwanted;
    }

    [GeneratedRegex(@"^\d+ ms (?<node>n\d+) (WARN )?partition (?<partition>\d+): "
        + @"(halted .* until it is repaired:|waits to be repaired|(?<repaired>installed a snapshot))")]
    private static partial Regex Event();
}
