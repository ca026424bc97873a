using System.Security.Cryptography;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>One token writes twice as much as the disks take. Another writes a little and holds locks.</summary>
/// <param name="prefix">The prefix of all keys. With a hash tag, both clients share one partition.</param>
internal sealed class OverloadScene(Checks checks, KvdCluster cluster, KvClient light, string name, string prefix)
{
    private const int Seconds = 25;
    private const int ValueBytes = 64 << 10;
    private const int HeavyPerSecond = 2 * NarrowDisks.MBps * 1_000_000 / ValueBytes;
    private const int LightPerSecond = 20;
    private const int Locks = 8;

    private readonly byte[] _value = RandomNumberGenerator.GetBytes(ValueBytes);

    /// <summary>Returns the answers to the heavy client's puts.</summary>
    public async Task<string[]> RunAsync(NarrowDisks disks, IHeavyWriter[] writers, CancellationToken stop)
    {
        var locks = await Task.WhenAll(
            Enumerable.Range(0, Locks).Select(n => light.LockAsync($"{prefix}lock/{n}", null, stop)));
        disks.Throttle();
        var heavyLoad =
            SendAsync(HeavyPerSecond, n => writers[n % writers.Length].PutAsync($"{prefix}heavy/{n}", _value), stop);
        var lightLoad = SendAsync(LightPerSecond, PutLightlyAsync, stop);
        var status = Eventually.Holds(Status, now => SaysOverloaded(now) || heavyLoad.IsCompleted);
        Check("the status says overloaded, and names 'top'", SaysOverloaded(status), $"{status}");
        var (heavyAnswers, lightAnswers) = (await heavyLoad, await lightLoad);
        checks.Await($"{name}: the cluster becomes healthy by itself", Status, now => now.ExitCode == 0);
        checks.Await(
            $"{name}: the heavy client can write again",
            () => writers[0].PutAsync($"{prefix}again", _value).WaitAsync(stop).Result,
            answer => answer == IHeavyWriter.Acknowledged);
        disks.Unthrottle();

        Check("no lock is lost", !locks.Any(held => held.Lost.IsCancellationRequested));
        foreach (var held in locks) await held.DisposeAsync();
        CheckAnswers(heavyAnswers, lightAnswers);
        await CheckRecordsAsync(heavyAnswers, stop);
        return heavyAnswers;
    }

    private static bool SaysOverloaded(ProcessResult status) =>
        status.Out.Contains("overloaded") && status.Out.Contains("kvctl top");

    /// <summary>Sends at a fixed rate, whatever becomes of earlier puts. Returns the answers in order.</summary>
    private static async Task<string[]> SendAsync(int perSecond, Func<int, Task<string>> put, CancellationToken stop)
    {
        const int ticksPerSecond = 50;
        var puts = new List<Task<string>>();
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1) / ticksPerSecond);
        for (var tick = 1; tick <= Seconds * ticksPerSecond && await timer.WaitForNextTickAsync(stop); tick++)
            while (puts.Count < tick * perSecond / ticksPerSecond) puts.Add(put(puts.Count));
        await Task.WhenAny(Task.WhenAll(puts).WaitAsync(Eventually.Promptly, stop));
        return [.. puts.Select(each =>
            each.IsCompletedSuccessfully ? each.Result : each.Exception?.Message ?? "no answer")];
    }

    private static string Tally(string[] answers) => string.Join('\n', answers.CountBy(answer => answer)
        .OrderByDescending(each => each.Value).Take(10).Select(each => $"{each.Value} {each.Key}"));

    private async Task<string> PutLightlyAsync(int number)
    {
        await light.PutAsync($"{prefix}light/{number}", "x");
        return IHeavyWriter.Acknowledged;
    }

    private void CheckAnswers(string[] heavy, string[] lightAnswers)
    {
        var (acknowledged, refused) = (heavy.Count(IHeavyWriter.Acknowledged), heavy.Count(IHeavyWriter.Refused));
        Check(
            $"the excess is refused as overloaded, and nothing else fails ({refused} of {heavy.Length})",
            refused > 0 && acknowledged + refused == heavy.Length, Tally(heavy));
        var late = heavy.AsSpan(^(5 * HeavyPerSecond)).Count(IHeavyWriter.Acknowledged);
        Check($"writes still succeed in the last five seconds ({late})", late > 0);
        var succeeded = lightAnswers.Count(IHeavyWriter.Acknowledged);
        Check(
            $"99 % of the light client's puts succeed ({succeeded} of {lightAnswers.Length})",
            succeeded >= 0.99 * lightAnswers.Length, Tally(lightAnswers));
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
        await foreach (var record in light.ScanRecordsAsync(scan, stop))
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
