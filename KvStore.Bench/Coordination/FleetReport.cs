using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>Saves each figure as "TARGET: NAME", and compares the medians with etcd's and between sizes.</summary>
internal sealed class FleetReport(RoundsReport rounds)
{
    private readonly Dictionary<string, Cost> _ours = [];

    public void Add(string target, IEnumerable<Cost> costs)
    {
        foreach (Cost cost in costs)
        {
            var row = new ReportRow($"{target}: {cost.Name}", cost.Amount, null, null, cost.Unit, cost.Goal);
            if (target != Target.Etcd)
                _ours[row.Name] = cost;
            Add(target == Target.Etcd ? row with { Ours = null, Peer = cost.Amount, Goal = null } : row);
        }
    }

    public void Add(ReportRow row)
    {
        Console.WriteLine($"  {row.Name} = {TextTable.Number(row.Ours ?? row.Peer)} {row.Unit}");
        rounds.Add(row);
        rounds.Save();
    }

    public IEnumerable<ReportRow> Compare()
    {
        Dictionary<string, ReportRow> medians = rounds.Medians.ToDictionary(static row => row.Name);
        foreach (ReportRow row in medians.Values)
        {
            bool isOurs = _ours.TryGetValue(row.Name, out Cost cost);
            double? etcd = medians.GetValueOrDefault($"{Target.Etcd}: {cost.Name}")?.Peer;
            yield return etcd is null || row.Goal is not null ? row : row with { Peer = etcd, Goal = cost.OverEtcd };
            string tenth = row.Name.Replace("1,000 ", "100 ", StringComparison.Ordinal);
            if (isOurs && tenth != row.Name && medians.TryGetValue(tenth, out ReportRow? small))
                yield return row with { Name = $"{row.Name}, over 100", Limit = small.Ours, Goal = Goal.AtMost(10) };
        }
    }
}
