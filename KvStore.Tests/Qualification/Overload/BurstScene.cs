using System.Security.Cryptography;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// Sends many puts at once, to the newest release and to this build in turns. The burst grows until the release needs
/// about half of the deadline, or fails. This build must serve each burst that the release has served within three
/// fifths of the deadline.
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

    private int FirstCount => Math.Min(4000, 24_000_000 / valueBytes);

    /// <summary>Returns the time of this build over that of the release, or null if a burst has failed.</summary>
    public async Task<double?> RunAsync(OpenCluster baseline, OpenCluster current, CancellationToken stop)
    {
        using var writer = await WriterGroup.ConnectAsync(listener, current.Targets);
        using var oldWriter = await WriterGroup.ConnectAsync(listener, baseline.Targets);
        using var locks = await ListenerLocks.HoldAsync(writer);
        var (count, maxCount) = (FirstCount, MaxBytes / valueBytes);
        for (var (attempt, full) = (0, 0); attempt < MaxAttempts && full < Rounds; attempt++)
        {
            var old = (await SendAsync(baseline, oldWriter, count, stop)).Puts;
            if (old.Failures > 0) maxCount = Math.Max(1, Math.Min(count * 3 / 4, count - old.Failures));
            else if (old.Seconds <= MaxSeconds)
            {
                var (puts, status) = await SendAsync(current, writer, count, stop);
                _rounds.Add(new Round(old.Seconds, puts, status));
                if (old.Seconds >= MinSeconds || count == maxCount) full++;
            }

            count = Math.Clamp((int)(count * AimedSeconds / old.Seconds), 1, maxCount);
        }

        var losses = await locks.EndAsync();
        checks.Check($"{name}: no lock is lost", losses.Count == 0, string.Join("; ", losses));
        if (_rounds.Count >= Rounds) return Judge();
        checks.Check($"{name}: the release serves {Rounds} bursts", false);
        return null;
    }

    /// <summary>Also returns the cluster's status, unless it is healthy.</summary>
    private async Task<(PutLoad Puts, string Status)> SendAsync(
        OpenCluster cluster, IHeavyWriter writer, int count, CancellationToken stop)
    {
        var prefix = $"{Target.KeyspaceOf(listener)}{valueBytes}/";
        var puts = await PutLoad.ClosedLoopAsync(count, count, n => writer.PutAsync($"{prefix}{n}", _value), stop);
        var status = cluster.Status();
        await cluster.RestAsync(stop);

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
            $"{name}: no put fails ({ratio:F2} of the release's time: {string.Join(", ", times)})", failed.Count == 0,
            string.Join('\n', failed.Select(round => round.Puts.Tally)));
        var unhealthy = _rounds.Find(round => round.Status != "");
        checks.Check(
            $"{name}: the cluster is healthy, or catches up", unhealthy is null, unhealthy?.Status ?? "");
        return failed.Count == 0 ? ratio : null;
    }

    private sealed record Round(double OldSeconds, PutLoad Puts, string Status);
}
