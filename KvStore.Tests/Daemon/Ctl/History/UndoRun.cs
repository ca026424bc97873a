using System.Text;
using System.Text.Json;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.SnapshotFiles;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>
/// One seed of <see cref="UndoModelTests"/>. The model is the list of states that quorum reads have shown, each with its
/// true time. It knows nothing of histories, log times or plans.
/// </summary>
internal sealed class UndoRun(UndoScene scene, string prefix, Random random, Action<string, long> count)
{
    private const int Rounds = 6;
    private const uint ShortTtlMs = 2_000;

    private readonly string[] _keys = [.. Enumerable.Range(0, 6).Select(n => $"{prefix}k{n}"), $"{prefix[..^1]}x/outside"];
    private readonly List<(long AtMs, Dictionary<string, Record> State)> _marks = [];
    private int _values;
    private bool _hasJumped;

    public static async Task CheckAsync(ulong seed, Action<string, long> count)
    {
        var prefix = seed % 2 == 0 ? "{shop}/" : "shop/";
        await using var scene = new UndoScene(prefix: "", seed);
        await new UndoRun(scene, prefix, new Random((int)seed), count).RunAsync((Policies)(seed % 3));
    }

    private async Task RunAsync(Policies policies)
    {
        for (var i = 0; i < 4; i++) Change(AnyKey());
        if (policies != Policies.Ordinary) scene.EnableManual();
        if (policies != Policies.Manual) scene.Enable(prefix);
        scene.WritesManually = policies == Policies.Manual;
        Mark(Read());
        for (var round = 0; round < Rounds; round++)
        {
            for (var step = random.Next(3, 10); step > 0; step--) Step();

            // No record expires while a command runs.
            scene.Wait(3_000);
            Array.ForEach(_keys, scene.Touch);
            await CommandAsync();
        }
    }

    private void Step()
    {
        var (kind, key) = (random.Next(24), AnyKey());
        if (kind == 0) Jump(random.GetItems([UndoScene.HourMs, -UndoScene.HourMs, 20_000, -20_000], 1)[0]);
        else if (kind is 1 or 2 && scene.Cluster.ClockOf(1).WallOffsetMs != 0) Jump(0);
        else if (kind == 3 && key.StartsWith(prefix, StringComparison.Ordinal))
        {
            var value = NextValue();
            scene.MergeLate(key, value, () => Mark(new(Read()) { [key] = new Record(value) }));
            count("merges", 1);
        }
        else if (kind < 10) Mark(Read());
        else Change(key);
    }

    private void Jump(long aheadMs)
    {
        if (random.Next(3) == 0) scene.Restart(aheadMs, reboots: false);
        else scene.SetClocks(aheadMs);
        _hasJumped = true;
    }

    private void Change(string key)
    {
        switch (random.Next(10))
        {
            case 0 or 1: scene.Write(WriteOperation.Delete(key)); break;
            case 2: scene.Put(key, NextValue(), ttlMs: ShortTtlMs); break;
            case 3: scene.Put(key, NextValue(), ttlMs: 1_800_000); break;

            // A lock is a program's write, which ends what a manual history can undo.
            case 4 when !scene.WritesManually: scene.Lock(key); break;
            default: scene.Put(key, NextValue()); break;
        }
    }

    private void Mark(Dictionary<string, Record> state)
    {
        scene.Wait(200);
        _marks.Add((scene.Gateway.NowMs, state));
        scene.Wait(200);
    }

    private async Task CommandAsync()
    {
        var (atMs, marked) = _marks[^random.Next(1, Math.Min(4, _marks.Count) + 1)];
        var wanted = marked.Where(pair => !pair.Value.IsLeased && pair.Key.StartsWith(prefix, StringComparison.Ordinal)).ToDictionary();

        // Under the manual policy, all writes here are manual. OracleRun mixes both kinds.
        string[] names = ["rollback", "rollback", "rollback", "sync", "restore", "import"];
        var name = names[random.Next(names.Length)];
        if (name == "sync") wanted = wanted.ToDictionary(pair => pair.Key, pair => new Record(pair.Value.Value));
        var (isAge, skips) = (random.Next(3) == 0, random.Next(3) == 0);
        var words = WordsOf(name, wanted);
        if (name == "rollback" && skips) words = [.. words, "--skip-incomplete"];

        var before = Read();
        var plan = await scene.RunAsync([.. Line(), "--plan"]);
        Read().ShouldBe(before, ignoreOrder: true, "a plan changes nothing");
        var (theirKey, theirValue) = ((string?)null, NextValue());
        scene.Gateway.Meanwhile = random.Next(3) > 0 ? null : () => scene.Put(theirKey = AnyKey(), theirValue);
        var run = await scene.Gateway.RunAsync(isTerminal: random.Next(2) == 0, Line());
        scene.Gateway.Meanwhile = null;

        var (named, after) = (KeysIn(plan), Read());
        var story = $"{string.Join(' ', Line())}: {run.Code}\n{run.Out}{run.Error}plan: {plan.Out}";
        foreach (var key in _keys)
        {
            var (was, now) = (before.GetValueOrDefault(key), after.GetValueOrDefault(key));

            // An import has no conditions, so it replaces the keys that it names whatever they have.
            if (key == theirKey && !(name == "import" && named.Contains(key)) && (name != "import" || !wanted.ContainsKey(key)))
                (now?.Value).ShouldBe(theirValue, $"the concurrent write of {key} is lost\n{story}");
            else if (key != theirKey && !named.Contains(key) && name != "import") now.ShouldBe(was, $"the plan did not name {key}\n{story}");
            else if (key != theirKey && !named.Contains(key)) (now?.Content).ShouldBe(was?.Content, $"the plan did not name {key}\n{story}");
            if (key == theirKey && !named.Contains(key)) continue;
            if (run.Code == 0 || (now != was && key != theirKey)) CheckWanted(name, key, wanted, was, now, story);
        }

        count($"{name} {(run.Code == 0 ? "done" : "failed")}{(name == "rollback" && _hasJumped ? " after a jump" : "")}", 1);
        count("rollback of manual changes done", name == "rollback" && run.Code == 0 && scene.WritesManually ? 1 : 0);
        count("concurrent writes", theirKey is null ? 0 : 1);
        count("skipped keys", run.Error.Contains("skipped:", StringComparison.Ordinal) ? 1 : 0);
        if (run.Out.Contains("no manual change under", StringComparison.Ordinal))
            Array.ForEach(_keys, key => CheckWanted(name, key, wanted, before.GetValueOrDefault(key), after.GetValueOrDefault(key), story));
        else if (!_hasJumped && theirKey is null && wanted.Count > 0) run.Code.ShouldBeOneOf([0, 10], story);

        string[] Line() => name != "rollback" ? [.. words, "--json"]
            : [.. words, "--json", "--to", isAge ? $"{scene.Gateway.NowMs - atMs}ms" : DocumentWriter.MomentText(atMs)];
    }

    /// <summary>A key that a command has changed has its wanted state. After status 0, every key has.</summary>
    private void CheckWanted(string name, string key, Dictionary<string, Record> wanted, Record? was, Record? now, string story)
    {
        if (!key.StartsWith(prefix, StringComparison.Ordinal)) return;
        var record = wanted.GetValueOrDefault(key);

        // While the log is ahead of the clocks, a partition's time may lag behind the nodes', and keep its record alive.
        if (record is not null && now == was && now == record) return;
        var isExpired = record?.ExpiresAtMs <= scene.LogMs;
        if (record is not null && !isExpired) (now?.Content).ShouldBe(record.Content, $"{key}\n{story}");
        else if (name == "import" || was?.IsLeased == true) now.ShouldBe(was, $"{key}\n{story}");
        else now.ShouldBeNull($"{key}\n{story}");

        // A history never learns of a record that is older than itself, and expires before the key's next change.
        if (name == "rollback" && now is null && record == _marks[0].State.GetValueOrDefault(key)
            && record?.ExpiresAtMs < (ulong)_marks[0].AtMs + ShortTtlMs) return;
        if (isExpired) now.ShouldBe(was, $"{key} cannot return, so it stays\n{story}");
    }

    private string[] WordsOf(string name, Dictionary<string, Record> wanted)
    {
        var path = Path.Combine(scene.Folder, NextValue());
        var records = wanted.OrderBy(pair => pair.Key, StringComparer.Ordinal).ToList();
        switch (name)
        {
            case "restore":
                var saved = records.Select(pair => (Utf8(pair.Key), Utf8(pair.Value.Value), 1UL, pair.Value.ExpiresAtMs ?? 0));
                File.WriteAllBytes(path, SampleSnapshots.Write(records.Count == 0 ? [[]] : [[SampleSnapshots.Records([.. saved])]]));
                return ["snapshot", "restore", path, "--prefix", prefix, "--overwrite"];
            case "sync":
                Directory.CreateDirectory(path);
                foreach (var (key, record) in records) File.WriteAllText(Path.Combine(path, key[prefix.Length..]), record.Value);
                return ["sync", path, prefix, "--prune"];
            case "import":
                File.WriteAllLines(path, records.Select(pair => JsonSerializer.Serialize(new
                {
                    key = pair.Key,
                    value = pair.Value.Value,
                    expires_at = pair.Value.ExpiresAtMs is { } ms ? DocumentWriter.MomentText((long)ms) : null,
                })));
                return records.Count == 0 ? ["import", path, "--yes"] : ["import", path];
            default:
                return ["rollback", "--prefix", prefix];
        }
    }

    private static HashSet<string> KeysIn(CtlRun plan) => plan.Documents is [var document] && document.TryGetProperty("changes", out var changes)
        ? [.. changes.EnumerateArray().Select(change => change.GetProperty("key").GetProperty("utf8").GetString()!)]
        : [];

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private Dictionary<string, Record> Read() => _keys.Select(key => (key, read: scene.Read(key))).Where(pair => pair.read.Found).ToDictionary(
        pair => pair.key, pair => new Record(pair.read.ValueText!, pair.read.ExpiresAtMs, pair.read.Lease != 0, pair.read.Revision));

    private string AnyKey() => _keys[random.Next(_keys.Length)];

    private string NextValue() => $"v{++_values}";

    private enum Policies
    {
        Ordinary,
        Both,
        Manual,
    }

    private sealed record Record(string Value, ulong? ExpiresAtMs = null, bool IsLeased = false, WireRevision Revision = default)
    {
        public (string, ulong?, bool) Content => (Value, ExpiresAtMs, IsLeased);
    }
}
