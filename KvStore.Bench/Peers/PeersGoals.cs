using KvStore.Bench.Load;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Peers;

/// <summary>
/// Holds the figures against the goals. They are for one connection per client; shared ones are
/// shown beside them. WAIT has no shared form, so there one side shares and the other does not.
/// </summary>
internal static class PeersGoals
{
    private static readonly Crowd[] Crowds = [new(64, WaitGoal: 1.5, FastGoal: 0.9, GetGoal: 0.9), new(256, WaitGoal: 2, FastGoal: 1.3, GetGoal: 1)];

    public static IReadOnlyList<ReportRow> Rows(PeersResult result)
    {
        var rows = new List<ReportRow>();
        foreach ((int clients, double waitGoal, double fastGoal, double getGoal) in Crowds)
        {
            Compare(result, rows, LoadOperation.StrongPut, "etcd", LoadOperation.StrongPut, clients, Goal.AtLeast(4), [Own, Shared]);
            Compare(result, rows, LoadOperation.StrongPut, "redis", LoadOperation.StrongPut, clients, Goal.AtLeast(waitGoal), [Own, SharedToOwn]);
            Compare(result, rows, LoadOperation.FastPut, "redis", LoadOperation.FastPut, clients, Goal.AtLeast(fastGoal), [Own, Shared]);
            Compare(result, rows, LoadOperation.QuorumGet, "etcd", LoadOperation.QuorumGet, clients, Goal.AtLeast(6), [Own, Shared]);
            Compare(result, rows, LoadOperation.LocalGet, "redis", LoadOperation.LocalGet, clients, Goal.AtLeast(getGoal), [Own, Shared]);
        }
        AddLatencies(result, rows);
        return rows;
    }

    private sealed record Crowd(int Clients, double WaitGoal, double FastGoal, double GetGoal);

    private static Pairing Shared => new(ConnectionDesign.Multiplexed, ConnectionDesign.Multiplexed, "shared connections");

    private static Pairing Own => new(ConnectionDesign.PerClient, ConnectionDesign.PerClient, "connection per client");

    private static Pairing SharedToOwn => new(ConnectionDesign.Multiplexed, ConnectionDesign.PerClient, "shared against per client");

    private static void Compare(
        PeersResult result, List<ReportRow> rows, LoadOperation ours, string peer, LoadOperation theirs, int clients, Goal goal, Pairing[] pairings)
    {
        foreach (Pairing pairing in pairings)
        {
            LoadSeries? kvd = result.Find("kvd", pairing.Ours, ours, clients);
            LoadSeries? other = result.Find(peer, pairing.Peer, theirs, clients);
            if (kvd is null || other is null)
                continue;
            string ourName = new LoadCell("kvd", pairing.Ours, ours, clients).OperationName;
            string peerName = new LoadCell(peer, pairing.Peer, theirs, clients).OperationName;
            rows.Add(new ReportRow(
                $"{ourName} / {peer} {peerName}, N={clients}, {pairing.Name}", kvd.OperationsPerSecond, other.OperationsPerSecond, null, "ops/s", goal));
        }
    }

    private static void AddLatencies(PeersResult result, List<ReportRow> rows)
    {
        if (result.Find("kvd", ConnectionDesign.Multiplexed, LoadOperation.StrongPut, 1) is { } alone)
            rows.Add(new ReportRow("strong put p50, N=1, over fdatasync + 2 round trips", alone.P50Us, null, result.Limits.StrongPutUs, "us",
                Goal.AtMost(1.5)));
        if (result.Find("kvd", ConnectionDesign.Multiplexed, LoadOperation.StrongPut, 64) is { } crowd)
            rows.Add(new ReportRow("strong put p99 / p50, N=64", crowd.P99Us / crowd.P50Us, null, null, "x", Goal.AtMost(3)));
    }

    private readonly record struct Pairing(ConnectionDesign Ours, ConnectionDesign Peer, string Name);
}
