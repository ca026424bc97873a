using System.Diagnostics;
using KvStore.Bench.Load;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>
/// Contenders with a client each acquire one lock, release it at once, and ask again. Only an acquisition by another contender than the previous holder is a
/// handover. The spread of the acquisitions shows whether the rate was bought by starving some contenders.
/// </summary>
internal sealed class HandoverScenario(int contenders, LoadTiming timing) : IComparedScenario
{
    private readonly byte[] _key = [.. "handover/"u8, .. BitConverter.GetBytes(contenders)];
    private readonly Dictionary<string, List<Round>> _rounds = [];

    public async Task MeasureAsync(ServerCluster cluster, CancellationToken cancellation)
    {
        await using ClientGroup clients = await ClientGroup.ConnectAsync(cluster, contenders, cancellation);
        var round = new Round(contenders, timing);
        await Task.WhenAll(Enumerable.Range(0, contenders).Select(async contender =>
        {
            while (!round.IsOver && !cancellation.IsCancellationRequested)
                await clients[contender].WithLockAsync(_key, () => round.OnAcquired(contender));
        }));
        cancellation.ThrowIfCancellationRequested();
        _rounds.TryAdd(cluster.Name, []);
        _rounds[cluster.Name].Add(round);
    }

    public IEnumerable<ReportRow> Rows() =>
    [
        Row("handovers", round => round.Handovers / timing.Duration.TotalSeconds, "1/s", Goal.AtLeast(1)),
        Row("acquisitions", round => round.Acquisitions.Sum() / timing.Duration.TotalSeconds, "1/s", null),
        Row("fewest acquisitions of a contender", static round => 100 * round.Acquisitions.Min() / round.Acquisitions.Average(), "% of mean", null),
        Row("most acquisitions of a contender", static round => 100 * round.Acquisitions.Max() / round.Acquisitions.Average(), "% of mean", null),
    ];

    private ReportRow Row(string what, Func<Round, double> figure, string unit, Goal? goal) =>
        ComparedRow.Of($"lock, {contenders} contenders: {what}", _rounds, rounds => Statistics.Median(rounds.Select(figure)), unit, goal);

    /// <summary>The counts of one round. Only the holder of the lock changes them.</summary>
    private sealed class Round(int contenders, LoadTiming timing)
    {
        private readonly Stopwatch _clock = Stopwatch.StartNew();
        private int _previous = -1;

        public int[] Acquisitions { get; } = new int[contenders];

        public int Handovers { get; private set; }

        public bool IsOver => _clock.Elapsed >= timing.WarmUp + timing.Duration;

        public void OnAcquired(int contender)
        {
            if (_clock.Elapsed >= timing.WarmUp && !IsOver)
            {
                Acquisitions[contender]++;
                if (contender != _previous)
                    Handovers++;
            }
            _previous = contender;
        }
    }
}
