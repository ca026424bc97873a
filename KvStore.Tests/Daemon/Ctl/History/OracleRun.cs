using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.KeyHistories;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>
/// One seed of commands, programs' writes, leases, late merges, nested policies, ageing, crashes and clock jumps. After
/// each step, it asks for some undos and rollbacks, and at the end for all.
/// </summary>
internal sealed class OracleRun
{
    private const int Steps = 14;
    private const ushort Keep = 5;
    private const uint TtlMs = 3_000;

    private readonly UndoScene _scene;
    private readonly Random _random;
    private readonly Action<string, long> _count;
    private readonly UndoOracle _oracle = new();
    private readonly OracleQuestions _questions;
    private readonly List<string> _story = [];
    private readonly string _prefix;
    private readonly string[] _keys;
    private readonly bool _recordsAll;
    private Dictionary<string, ReadResult> _seen = [];
    private bool _isNested;

    private OracleRun(UndoScene scene, ulong seed, bool collectsTombstones, Action<string, long> count)
    {
        (_scene, _random, _count) = (scene, new Random((int)seed), count);
        (_prefix, _recordsAll) = (seed % 2 == 0 ? "{shop}/" : "shop/", seed % 5 == 0);
        _keys = [.. "ABC".Select(name => $"{_prefix}{name}")];
        _questions = new OracleQuestions(scene, _oracle, _prefix, collectsTombstones, count);
    }

    private Dictionary<string, UndoOracle.Record?> State => _seen.ToDictionary(pair => pair.Key, pair => RecordOf(pair.Value));

    public static async Task CheckAsync(ulong seed, Action<string, long> count)
    {
        var collectsTombstones = seed % 3 == 0;
        var options = collectsTombstones ? SimCluster.SmallOptions with { GcHorizonIntervalMs = 300 } : SimCluster.SmallOptions;
        await using var scene = new UndoScene(prefix: "", seed, options);
        var run = new OracleRun(scene, seed, collectsTombstones, count);
        try
        {
            await run.RunAsync();
        }
        catch (ShouldAssertException wrong)
        {
            var history = await scene.RunAsync("history", "show", "--prefix", run._prefix);
            var jumps = string.Join('\n', scene.Cluster.Topology.Jumps.All);
            throw new ShouldAssertException($"{wrong.Message}\n{string.Join('\n', run._story)}\n{run._oracle}\n{history.Out}{jumps}", wrong);
        }
    }

    private async Task RunAsync()
    {
        _scene.Put(_keys[0], "old");
        Retain(HistoryPolicy.DefaultForMs);
        Settle();
        for (var step = 1; step <= Steps; step++)
        {
            _scene.Wait(50);
            _oracle.Marks.Add((_scene.Gateway.NowMs, State));
            _story.Add($"mark {step - 1} at {DocumentWriter.MomentText(_scene.Gateway.NowMs)}");
            _scene.Wait(50);
            await (_random.Next(2) == 0 ? CommandAsync() : EventAsync());
            foreach (var id in Some([.. _oracle.Ids], takesAll: step == Steps))
                await _questions.UndoAsync(id, _random.Next(6) == 0 ? _keys[0] : _prefix, skips: _random.Next(3) == 0, Settle());
            foreach (var mark in Some([.. Enumerable.Range(0, step)], takesAll: step == Steps))
                await _questions.RollbackAsync(mark, skips: _random.Next(2) == 0, Settle());
        }

        CheckReplicas();
    }

    /// <summary>A baseline depends on tombstones, which each replica collects at its own time.</summary>
    private void CheckReplicas()
    {
        _scene.Wait(500);
        foreach (var partition in _keys.Select(key => _scene.Cluster.PartitionOf(key)).Distinct())
        {
            var stores = _scene.Cluster.Running.Select(node => node.StoreOf(partition)!).ToList();
            StoredHistories.CheckSizes(stores[0]);
            foreach (var alike in stores.GroupBy(store => store.Applied.Index))
                alike.Select(StoredHistories.DigestOf).Distinct().ShouldHaveSingleItem();
        }
    }

    private async Task CommandAsync()
    {
        var (kind, key, value) = (_random.Next(12), AnyKey(), AnyValue());
        if (kind >= 8)
        {
            await RevertAsync(isUndo: kind < 11);
            return;
        }

        var (run, _, _) = await KvctlAsync(kind switch
        {
            0 or 1 => ["put", key, value],
            2 => ["put", key, value, "--ttl", $"{TtlMs}ms"],
            3 => ["delete", key],
            4 => ["delete", "--prefix", _prefix],
            5 => ["import", _scene.FileWith($"B={value}\nC={value}"), "--format", "env", "--prefix", _prefix],
            _ => ["sync", _scene.FileWith($"A={value}\nB={value}"), _prefix, "--prune"],
        });
        if (_scene.Gateway.LastStamp is not { } stamp) return;
        _oracle.KeysOf(stamp.Id).ShouldBeLessThanOrEqualTo(stamp.Keys);
        var state = Settle();
        if (run.Code == 0 && _oracle.KeysOf(stamp.Id) == stamp.Keys && _oracle.OfUndo(stamp.Id, state, _scene.LogMs).IsPossible(state))
            (await _questions.UndoAsync(stamp.Id, _prefix, skips: false, state)).ShouldBeTrue("an undo at once is never refused");
    }

    private async Task RevertAsync(bool isUndo)
    {
        // kvctl counts the real time that it takes, so no record may be near its expiry.
        if (ExpiresWithin(600_000)) _scene.Wait(TtlMs);
        var (state, skips) = (Settle(), _random.Next(3) == 0);
        if (ExpiresWithin(600_000) || !_oracle.Ids.Any()) return;
        var (id, mark) = (Some([.. _oracle.Ids.TakeLast(3)])[0], _random.Next(_oracle.Marks.Count));
        var goal = isUndo ? _oracle.OfUndo(id, state, _scene.LogMs) : await _questions.RollbackAsync(mark, skips, state);
        string[] words = isUndo ? ["undo", id] : ["rollback", "--to", DocumentWriter.MomentText(_oracle.Marks[mark].AtMs)];
        var (run, writes, raced) = await KvctlAsync([.. words, "--prefix", _prefix, .. skips ? ["--skip-incomplete"] : Array.Empty<string>()]);
        goal.Free.Remove(raced ?? "");
        goal.Judge(state, writes, run.Code == 0, string.Join(' ', words));
        if (run.Code is not (0 or 10)) writes.ShouldBeEmpty();
    }

    /// <summary>Runs a command. A program may write between its plan and its first write, or it may be interrupted.</summary>
    private async Task<(CtlRun Run, Dictionary<string, UndoOracle.Record?> Writes, string? Raced)> KvctlAsync(string[] words)
    {
        var (gateway, fate, raced, sent) = (_scene.Gateway, _random.Next(6), (string?)null, 0);
        gateway.LastStamp = null;
        gateway.Meanwhile = fate > 0 ? null : () =>
        {
            _scene.Put(raced = AnyKey(), $"race{_story.Count}");
            Observe(id: null);
            _count("races", 1);
        };
        gateway.BeforeWrite = () => fate != 1 || sent++ == 0 ? null
            : ScriptedReply.Of(FrameType.Error, new ErrorReply { Code = KvError.Unauthorized, Message = "revoked", Outcome = Outcome.NotApplied }.Encode);
        var run = await _scene.RunAsync(words);
        (gateway.Meanwhile, gateway.BeforeWrite) = (null, null);
        _count("interruptions", sent > 1 ? 1 : 0);
        _story.Add($"{string.Join(' ', words)}: {run.Code}, {gateway.LastStamp}, raced {raced}");
        run.Code.ShouldBeOneOf([0, 2, 4, 5, 10, .. sent > 1 ? [7] : Array.Empty<int>()], run.Error);
        return (run, Observe(gateway.LastStamp?.Id), raced);
    }

    private async Task EventAsync()
    {
        var (kind, key) = (_random.Next(26), AnyKey());
        _story.Add($"event {kind} with {key}");
        switch (kind)
        {
            case < 6: _scene.Put(key, AnyValue(), ttlMs: kind == 0 ? TtlMs : 0); break;
            case < 11: _scene.Write(WriteOperation.Delete(key)); break;
            case 11 or 12: _scene.Lock(key); break;
            case 13: await _scene.RunAsync("history", "purge", key); break;
            case 14: Age(); break;
            case 15: Crash(_random.Next(1, 4)); break;
            case 16 or 17: MergeLate(isCommand: kind == 16); break;
            case 18: _scene.Wait(TtlMs); break;
            case < 22: Toggle(); break;
            default: Jump(); break;
        }

        if (kind <= 12) Observe(id: null);
    }

    private void MergeLate(bool isCommand)
    {
        _scene.Wait(ExpiresWithin(TtlMs + 1_000) ? TtlMs : 0);
        Settle();
        if (ExpiresWithin(60_000)) return;
        (_scene.WritesManually, _scene.Stamp) = (isCommand, isCommand ? ChangeStamp.For(keys: 2) : null);
        _scene.Put(_keys[1], "early");
        _scene.MergeLate(_keys[0], "late", () =>
        {
            Observe(_scene.Stamp?.Id);
            if (_scene.Stamp is { } stamp) _questions.UndoAsync(stamp.Id, _prefix, skips: true, State).Result.ShouldBeFalse();
        });
        Observe(_scene.Stamp?.Id);
        _scene.WritesManually = false;
        _count(isCommand ? "late commands" : "merges of programs", 1);
    }

    private void Toggle()
    {
        var nested = Encoding.UTF8.GetBytes(_keys[0]);
        Change((_isNested = !_isNested) ? new ChangeRequest.EnableHistory(nested, Keep) : new ChangeRequest.DisableHistory(nested));
        _count("nested policies", 1);
    }

    private void Age()
    {
        Retain((ulong)_random.Next(1_000, 4_000));
        Retain(HistoryPolicy.DefaultForMs);
        _count("ageing", 1);
    }

    private void Retain(ulong forMs) => Change(new ChangeRequest.EnableHistory(default, Keep, forMs, IsManual: !_recordsAll));

    private void Change(ChangeRequest change)
    {
        _scene.Cluster.BodyOf(_scene.Cluster.SendChange(1, change));
        _scene.Wait(1_500);
    }

    private void Crash(int node)
    {
        _scene.Cluster.Crash(node);
        _scene.Wait(_random.Next(1, 3_000));
        _scene.Cluster.Restart(node);
        _scene.Cluster.Led(thenForNs: 3_000_000_000);
        _count("crashes", 1);
    }

    private void Jump()
    {
        var aheadMs = _scene.Cluster.ClockOf(1).WallOffsetMs != 0 ? 0 : Some([UndoScene.HourMs, -UndoScene.HourMs, 20_000, -20_000])[0];
        var restarts = _random.Next(3) == 0;
        if (restarts) _scene.Restart(aheadMs, reboots: false);
        else _scene.SetClocks(aheadMs);
        _story.Add($"clocks {aheadMs} ms ahead{(restarts ? " after a restart" : "")}");
        _questions.HasJumped = true;
    }

    /// <summary>Lets the records expire that would do so during the next step, and returns the state.</summary>
    private Dictionary<string, UndoOracle.Record?> Settle()
    {
        for (var waits = 0; waits < 8 && ExpiresWithin(700); waits++) _scene.Wait(700);
        if (_oracle.Expiries.Any() || _questions.HasJumped) Array.ForEach(_keys, _scene.Touch);
        _seen = _keys.ToDictionary(key => key, _scene.Read);
        return State;
    }

    private bool ExpiresWithin(ulong ms) => _oracle.Expiries.Any(atMs => atMs + 50 > _scene.LogMs && atMs <= _scene.LogMs + ms);

    /// <summary>Tells the oracle of the writes since the last look, and returns them.</summary>
    private Dictionary<string, UndoOracle.Record?> Observe(string? id)
    {
        var writes = new Dictionary<string, UndoOracle.Record?>();
        foreach (var key in _keys)
        {
            var (before, now) = (_seen[key], _seen[key] = _scene.Read(key));
            if (before.Found == now.Found && (!now.Found || before.Revision == now.Revision)) continue;
            var isRecorded = id is not null || _recordsAll || (_isNested && key == _keys[0]);
            _oracle.Note(key, RecordOf(before), writes[key] = RecordOf(now), id, isRecorded);
        }

        return writes;
    }

    private static UndoOracle.Record? RecordOf(ReadResult read) =>
        read is { Found: true, Lease: 0 } ? new UndoOracle.Record(read.ValueText!, read.ExpiresAtMs) : null;

    private T[] Some<T>(T[] all, bool takesAll = false) => takesAll || all.Length == 0 ? all : _random.GetItems(all, 1);

    private string AnyKey() => _keys[_random.Next(5) / 2];

    /// <summary>Values repeat, because an undo compares values.</summary>
    private string AnyValue() => $"v{_random.Next(5)}";
}
