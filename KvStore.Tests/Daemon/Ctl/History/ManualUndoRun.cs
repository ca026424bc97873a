using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>
/// One seed of manual changes and programs' writes to the same keys, among crashes and late merges. The model is each
/// key's list of writes, with who made them.
/// </summary>
internal sealed class ManualUndoRun(UndoScene scene, string prefix, Random random, Action<string, long> count)
{
    private const int Rounds = 4;

    private readonly Dictionary<string, List<Write>> _writes = Enumerable.Range(0, 5).ToDictionary(n => $"{prefix}k{n}", _ => new List<Write>());
    private int _values;

    public static async Task CheckAsync(ulong seed, Action<string, long> count)
    {
        await using var scene = new UndoScene(prefix: "", seed);
        scene.EnableManual();
        var run = new ManualUndoRun(scene, seed % 2 == 0 ? "{shop}/" : "shop/", new Random((int)seed), count);
        for (var round = 0; round < Rounds; round++) await run.RoundAsync();
    }

    private async Task RoundAsync()
    {
        for (var step = random.Next(4); step > 0; step--) Step();
        var time = scene.Mark();
        var marks = _writes.ToDictionary(pair => pair.Key, pair => pair.Value.Count);
        for (var step = random.Next(1, 9); step > 0; step--) Step();
        scene.Wait(300);

        string? concurrent = null;
        scene.Gateway.Meanwhile = random.Next(4) > 0 ? null : () => Change(concurrent = AnyKey(), isManual: false, NextValue());
        var run = await scene.RunAsync("rollback", "--prefix", prefix, "--to", time);
        scene.Gateway.Meanwhile = null;
        count("concurrent writes", concurrent is null ? 0 : 1);
        var story = $"rollback to {time}, now {DocumentWriter.MomentText(scene.Gateway.NowMs)}: {run.Code}\n{run.Out}{run.Error}";
        var hasManual = _writes.Any(pair => pair.Value.Skip(marks[pair.Key]).Any(write => write.IsManual));
        run.Code.ShouldBeOneOf(!hasManual ? [2, 10] : concurrent is null ? [0, 10] : [0, 4, 10], story);
        foreach (var (key, writes) in _writes)
        {
            var kept = Math.Max(marks[key], writes.FindLastIndex(write => !write.IsManual) + 1);
            var (before, wanted, now) = (writes.LastOrDefault()?.Value, writes.Take(kept).LastOrDefault()?.Value, scene.ValueOf(key));
            now.ShouldBe(run.Code == 4 ? before : wanted, $"{key}: {string.Join(", ", writes)}; marked after {marks[key]}\n{story}");
            if (now != before) writes.Add(new Write(IsManual: true, now));
            count("undone keys", now != before ? 1 : 0);

            // Manual changes that a program has overwritten are not undone, and the command must say so.
            var isOverwritten = key != concurrent && writes is [.., { IsManual: false }] && writes.Skip(marks[key]).Any(write => write.IsManual);
            if (!isOverwritten || run.Code == 4) continue;
            (run.Code, run.Error.Contains($"'{key}'", StringComparison.Ordinal)).ShouldBe((10, true), story);
            count("skipped keys", 1);
        }
    }

    private void Step()
    {
        var (kind, key, isManual) = (random.Next(16), AnyKey(), random.Next(5) < 3);
        if (kind == 0)
        {
            var value = NextValue();
            scene.WritesManually = isManual;
            scene.MergeLate(key, value, () => { });
            _writes[key].Add(new Write(isManual, value));
            count(isManual ? "manual merges" : "merges of programs", 1);
        }
        else if (kind == 1)
        {
            var node = random.Next(1, 4);
            scene.Cluster.Crash(node);
            scene.Wait(random.Next(1, 3_000));
            scene.Cluster.Restart(node);
            scene.Cluster.Led(thenForNs: 3_000_000_000);
            count("crashes", 1);
        }
        else
        {
            Change(key, isManual, kind < 6 && MayDelete(key, isManual) ? null : NextValue());
        }
    }

    /// <summary>A history cannot tell that a program has created and deleted a key between two manual changes.</summary>
    private bool MayDelete(string key, bool isManual) =>
        _writes[key] is [.., { Value: not null }] && (isManual || _writes[key].FindLast(write => write.IsManual) is not { Value: null });

    private void Change(string key, bool isManual, string? value)
    {
        var operation = value is null ? WriteOperation.Delete(key) : WriteOperation.Put(key, value);
        scene.WritesManually = false;
        if (isManual) scene.Cluster.BodyOf(scene.SendManual(random.Next(1, 4), WriteMode.Strong, operation));
        else scene.Write(operation);
        _writes[key].Add(new Write(isManual, value));
    }

    private string AnyKey() => _writes.Keys.ElementAt(random.Next(_writes.Count));

    private string NextValue() => $"v{++_values}";

    private sealed record Write(bool IsManual, string? Value);
}
