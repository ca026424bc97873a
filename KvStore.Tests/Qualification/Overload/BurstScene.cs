using System.Security.Cryptography;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// Sends many puts at once, to 0.4.0 and to this build in turns. The burst grows until 0.4.0 needs about half of the
/// deadline, or fails. This build must serve each burst that 0.4.0 has served within three fifths of the deadline.
/// </summary>
internal sealed class BurstScene(Checks checks, string name, string listener, int valueBytes)
{
    private const double MinSeconds = 1.8;
    private const double AimedSeconds = 2.4;
    private const double MaxSeconds = 0.6 * PutLoad.DeadlineSeconds;
    private const int Rounds = 2;
    private const int MaxAttempts = 10;

    /// <summary>The send queues of three native connections hold no more.</summary>
    private const int MaxBytes = 180_000_000;

    private readonly byte[] _value = RandomNumberGenerator.GetBytes(valueBytes);
    private readonly List<Round> _rounds = [];

    private WriterGroup? _oldWriter;

    private int FirstCount => Math.Min(4000, 24_000_000 / valueBytes);

    /// <summary>Returns the time of this build over that of 0.4.0, or null if a burst has failed.</summary>
    public async Task<double?> RunAsync(OpenCluster baseline, OpenCluster current, CancellationToken stop)
    {
        using var writer = await WriterGroup.ConnectAsync(listener, current.Targets);
        using var locks = await ListenerLocks.HoldAsync(writer);
        var (count, maxCount) = (FirstCount, MaxBytes / valueBytes);
        for (var (attempt, full) = (0, 0); attempt < MaxAttempts && full < Rounds; attempt++)
        {
            var old = await SendToBaselineAsync(baseline, count, stop);
            if (old.Failures > 0) maxCount = Math.Max(1, Math.Min(count * 3 / 4, count - old.Failures));
            else if (old.Seconds <= MaxSeconds)
            {
                var (puts, status) = await SendAsync(current, writer, count, awaitsBalance: true, stop);
                _rounds.Add(new Round(old.Seconds, puts, status));
                if (old.Seconds >= MinSeconds || count == maxCount) full++;
            }

            count = Math.Clamp((int)(count * AimedSeconds / old.Seconds), 1, maxCount);
        }

        _oldWriter?.Dispose();
        var losses = await locks.EndAsync();
        checks.Check($"{name}: no lock is lost", losses.Count == 0, string.Join("; ", losses));
        if (_rounds.Count >= Rounds) return Judge();
        checks.Check($"{name}: 0.4.0 serves {Rounds} bursts", false);
        return null;
    }

    /// <summary>
    /// 0.4.0 can take a burst for a slow disk, and then doubles its wait before each failback, up to ten minutes. Only
    /// a restart resets that wait. The keys of the etcd listener have one primary, so they need no balance.
    /// </summary>
    private async Task<PutLoad> SendToBaselineAsync(OpenCluster baseline, int count, CancellationToken stop)
    {
        if (listener != "etcd" && !await baseline.IsBalancedAsync())
        {
            checks.Log($"{name}: 0.4.0 has moved primaries, and restarts");
            _oldWriter?.Dispose();
            baseline.Restart();
            await baseline.RestAsync(stop);
            _oldWriter = await WriterGroup.ConnectAsync(listener, baseline.Targets);

            // New processes and connections would make the next burst slower.
            await SendAsync(baseline, _oldWriter, FirstCount, awaitsBalance: true, stop);
        }

        _oldWriter ??= await WriterGroup.ConnectAsync(listener, baseline.Targets);
        return (await SendAsync(baseline, _oldWriter, count, awaitsBalance: false, stop)).Puts;
    }

    /// <summary>Also returns the cluster's status, unless it is healthy.</summary>
    private async Task<(PutLoad Puts, string Status)> SendAsync(
        OpenCluster cluster, IHeavyWriter writer, int count, bool awaitsBalance, CancellationToken stop)
    {
        var prefix = $"{Target.KeyspaceOf(listener)}{valueBytes}/";
        var puts = await PutLoad.ClosedLoopAsync(count, count, n => writer.PutAsync($"{prefix}{n}", _value), stop);
        var status = cluster.Status();
        await cluster.RestAsync(stop, awaitsBalance);

        // A put needs only two replicas, so the third may still be writing the burst.
        var onlyLags = status.Out.Contains("catching_up") && !status.Out.Contains("overloaded")
            && !status.Out.Contains("slow");
        return (puts, status.ExitCode == 0 || onlyLags ? "" : $"{status}");
    }

    private double? Judge()
    {
        var last = _rounds[^Rounds..];
        var ratio = last.Sum(round => round.Puts.Seconds) / last.Sum(round => round.OldSeconds);
        var times = last.Select(round =>
            $"{round.Puts.Answers.Length} in {round.Puts.Seconds:F2} s against {round.OldSeconds:F2} s");
        var failed = _rounds.FindAll(round => round.Puts.Failures > 0);
        checks.Check(
            $"{name}: no put fails ({ratio:F2} of the time of 0.4.0: {string.Join(", ", times)})", failed.Count == 0,
            string.Join('\n', failed.Select(round => round.Puts.Tally)));
        var unhealthy = _rounds.Find(round => round.Status != "");
        checks.Check(
            $"{name}: the cluster is healthy, or catches up", unhealthy is null, unhealthy?.Status ?? "");
        return failed.Count == 0 ? ratio : null;
    }

    private sealed record Round(double OldSeconds, PutLoad Puts, string Status);
}
