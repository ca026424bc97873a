using System.Security.Cryptography;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>One token writes twice as much as the disks take. Another writes a little and holds locks.</summary>
/// <param name="prefix">The prefix of all keys. With a hash tag, both clients share one partition.</param>
internal sealed class OverloadScene(Checks checks, KvdCluster cluster, Tenants tenants, string name, string prefix)
{
    private const int Seconds = 25;
    private const int ValueBytes = 64 << 10;
    private const int HeavyPerSecond = 2 * NarrowDisks.MBps * 1_000_000 / ValueBytes;

    private readonly byte[] _value = RandomNumberGenerator.GetBytes(ValueBytes);

    /// <summary>Returns the answers to the heavy client's puts.</summary>
    public async Task<string[]> RunAsync(NarrowDisks disks, WriterGroup writer, CancellationToken stop)
    {
        var heavy = await tenants.RunAsync(name, prefix, Seconds, writer, OverloadAsync, stop);
        checks.Await(
            $"{name}: the heavy client can write again",
            () => writer.PutAsync($"{prefix}again", _value).WaitAsync(stop).Result,
            answer => answer == IHeavyWriter.Acknowledged);
        disks.Unthrottle();
        CheckAnswers(heavy.Answers, heavy.Tally);
        await CheckRecordsAsync(heavy.Answers, stop);
        return heavy.Answers;

        Task<PutLoad> OverloadAsync()
        {
            disks.Throttle();
            var load = PutLoad.OpenLoopAsync(
                HeavyPerSecond, Seconds, n => writer.PutAsync($"{prefix}heavy/{n}", _value), stop);
            var status = Eventually.Holds(Status, now => SaysOverloaded(now) || load.IsCompleted);
            Check("the status says overloaded, and names 'top'", SaysOverloaded(status), $"{status}");
            return load;
        }
    }

    private static bool SaysOverloaded(ProcessResult status) =>
        status.Out.Contains("overloaded") && status.Out.Contains("kvctl top");

    private void CheckAnswers(string[] heavy, string tally)
    {
        var (acknowledged, refused) = (heavy.Count(IHeavyWriter.Acknowledged), heavy.Count(IHeavyWriter.Refused));
        Check(
            $"the excess is refused as overloaded, and nothing else fails ({refused} of {heavy.Length})",
            refused > 0 && acknowledged + refused == heavy.Length, tally);
        var late = heavy.AsSpan(^(5 * HeavyPerSecond)).Count(IHeavyWriter.Acknowledged);
        Check($"writes still succeed in the last five seconds ({late})", late > 0);
    }

    private async Task CheckRecordsAsync(string[] answers, CancellationToken stop)
    {
        // A quorum read shows a fast write only after it has reached a majority.
        foreach (var node in cluster.Nodes)
            await Eventually.HoldsAsync(async () =>
                await node.MetricsAsync("kvd_at_risk_writes", "kvd_detached_writes") is [0, 0]);
        var keys = Encoding.UTF8.GetBytes($"{prefix}heavy/");
        var scan = new ScanRequest { Prefix = keys, Consistency = ReadConsistency.Quorum };
        var isIntact = new Dictionary<int, bool>();
        await foreach (var record in tenants.Light.ScanRecordsAsync(scan, stop))
            isIntact[int.Parse(record.Key.Span[keys.Length..])] = record.Value.Span.SequenceEqual(_value);
        var numbers = answers.Index().ToLookup(each => each.Item, each => each.Index);
        CheckNone(
            "each acknowledged write exists",
            numbers[IHeavyWriter.Acknowledged].Where(n => !isIntact.GetValueOrDefault(n)));
        CheckNone("no refused write was applied", numbers[IHeavyWriter.Refused].Where(isIntact.ContainsKey));

        void CheckNone(string claim, IEnumerable<int> wrong) =>
            Check(claim, !wrong.Any(), $"puts {string.Join(' ', wrong.Take(20))}");
    }

    private ProcessResult Status() => cluster.Operate("cluster", "status");

    private void Check(string claim, bool holds, string evidence = "") =>
        checks.Check($"{name}: {claim}", holds, evidence);
}
