using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Messages;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Model;

/// <summary>
/// Random events around a service and a job that share a fallback file. What the file must hold follows from what the
/// program was seen to run with.
/// </summary>
internal sealed class FallbackRun(ServiceWorld world)
{
    private const int Events = 150;

    private static readonly string[] s_keys = ["env/DB", "env/DB", "env/LOG", "host/LOG"];
    private static readonly string[] s_values = ["1", "2", "3", "bad"];

    private readonly List<string> _story = [];
    private ModelService? _service;
    private string? _status;

    /// <summary>The values that a service must get in an outage.</summary>
    private string? _saved;
    private bool _isProven;

    /// <summary>Proven values whose save has failed.</summary>
    private string? _unsaved;

    /// <summary>A job's values, and whether the service may have saved since. Null if it certainly has.</summary>
    private (string Values, bool MayBeOlder)? _untried;

    /// <summary>The cluster and the secret of the last accepted read.</summary>
    private (UInt128 ClusterId, byte Secret)? _accepted;

    public void Check()
    {
        Action[] events =
        [
            Change, Change, Change, Change, Rewrite, Rewrite, Rewrite, DeleteOrExpire, ToggleRefusedKey, Crash,
            Wait, Wait, Wait, Wait, ToggleOutage, ToggleDisk, Restart, RunJob, Refuse, DeleteFile,
        ];
        try
        {
            foreach (var next in world.Random.GetItems(events, Events))
            {
                if (_service is null && OneIn(2)) Restart();
                _story.Add(
                    $"{next.Method.Name}: cluster [{world.Values}], program [{_service?.Running}], file [{_saved}]");
                next();
                Pass(seconds: 1);
            }
        }
        catch (ShouldAssertException failure)
        {
            throw new InvalidOperationException(string.Join('\n', _story.TakeLast(15)), failure);
        }
    }

    private bool OneIn(int times) => world.Random.Next(times) == 0;

    private string AnyOf(string[] choices) => choices[world.Random.Next(choices.Length)];

    private void Change() => Put(AnyOf(s_keys), AnyOf(s_values));

    private void Rewrite()
    {
        if (world.Records.TryGetValue(AnyOf(s_keys), out var record)) Put(record.KeyText, record.ValueText);
    }

    private void Put(string key, string value)
    {
        if (!world.IsUp) return;
        world.Put(key, value);
        _service?.OnWrite(key);
        Update();
    }

    /// <summary>A watch shows both in the same way.</summary>
    private void DeleteOrExpire()
    {
        var key = AnyOf([.. s_keys, "host/LOG"]);
        var isSettled = _service is { HasPassedTrial: true, FollowsCluster: true } && _service.Running == world.Values;
        if (!world.IsUp || !world.Records.Remove(key)) return;
        Update();
        if (!isSettled || world.HasKeys(key.Split('/')[0]) || (key[0] == 'h' && !world.HasKeys("env/"))) return;
        if (_service!.FollowsCluster)
        {
            world.Count("overrides that are empty again");
            return;
        }

        world.Count("kept prefixes");
        _service.HasPassedTrial.ShouldBeTrue("an emptied prefix stops nothing");
    }

    private void ToggleRefusedKey()
    {
        if (world.IsUp && world.Records.Remove(ServiceWorld.RefusedKey)) Update();
        else if (OneIn(5)) Put(ServiceWorld.RefusedKey, "x");
    }

    private void ToggleOutage()
    {
        world.IsUp = !world.IsUp || !OneIn(3);
        Update();
    }

    private void ToggleDisk()
    {
        var wasFailing = world.FailsSaves;
        world.FailsSaves = !wasFailing && OneIn(2);
        if (!wasFailing || _service is null) return;
        world.Now += FallbackFile.RetryPause;
        if (_unsaved is not null)
        {
            world.Count("repeated saves");
            (_saved, _isProven, _unsaved) = (_unsaved, true, null);
        }

        Step();
        (_status ?? "").ShouldNotContain("cannot write");
    }

    private void Crash()
    {
        if (_service?.Crash() == false) Stop();
    }

    private void Stop() => (_service, _unsaved) = (null, null);

    private void Wait() => Pass(world.Random.Next(2, 12));

    private void Restart()
    {
        Stop();
        if (world.Start(isJob: false, note => _status = note) is { } supply) _service = new ModelService(world, supply);
        Update();
        var running = _service?.Running;
        if (!world.IsUsable)
        {
            world.Count("starts in an outage");
            running.ShouldBe(_saved);
        }
        else if (_service!.FollowsCluster)
        {
            world.Count(world.HasKeys("host/") ? "healthy starts" : "starts without an override");
            running.ShouldBe(world.Values);
        }
        else if (_service.Supply.Choice is { Saved: { } saved, Wanted: { } wanted })
        {
            world.Count("starts without the first prefix");
            wanted.Records[0].ShouldBe(saved.Records[0]);
        }
    }

    private void RunJob()
    {
        world.Now += TimeSpan.FromMilliseconds(1);
        var job = world.Start(isJob: true, _ => { });
        var values = job is null ? null : ServiceWorld.TextOf(job.Choice.Start().Variables);
        job?.Choice.OnRunning(world.Now);
        if (job is not null) world.Publish(job);
        if (world.IsUp) _accepted = (world.ClusterId, world.Secret);
        if (!world.IsUsable)
        {
            world.Count("jobs in an outage");
            values.ShouldBeOneOf(_untried?.Values ?? _saved, _untried is (var newer, false) ? newer : _saved);
        }
        else if (!world.FailsSaves)
        {
            if (_isProven) world.Count("jobs beside a proven file");
            else _saved = values;
            _untried = (values!, MayBeOlder: false);
        }
    }

    /// <summary>The token is revoked or mistyped, or the cluster is replaced. Then the operator repairs that.</summary>
    private void Refuse()
    {
        if (!OneIn(3)) return;
        Stop();
        if (OneIn(3)) world.ClusterId++;
        if (OneIn(3)) world.Secret++;
        var (file, before) = (world.Load(isJob: OneIn(2), _ => { }).Fallback!, world.Files);
        var refusal = new KvException(KvError.Unauthorized, "the token is unknown");
        var outage = file.OutageBehindAsync(refusal, CancellationToken.None).GetAwaiter().GetResult();
        file.DeleteIfRefused();
        var isSure = _saved is not null && _accepted == (world.ClusterId, world.Secret);
        world.Count(isSure ? "sure refusals" : outage is null ? "other refusals" : "new clusters");
        (outage is not null).ShouldBe(_saved is not null && _accepted?.ClusterId != world.ClusterId);
        world.Files.ShouldBe(isSure ? [] : before, ignoreOrder: true);
        if (isSure) (_saved, _isProven, _untried) = (null, false, null);
    }

    private void DeleteFile()
    {
        if (!OneIn(5)) return;
        Stop();
        File.Delete(world.FilePath);
        if (OneIn(2)) File.WriteAllBytes(world.FilePath, []);
        (_saved, _isProven, _untried) = (null, false, null);
    }

    private void Update()
    {
        if (_service is not null && world.IsUp) _accepted = (world.ClusterId, world.Secret);
        _service?.OnUpdate();
        Step();
    }

    private void Pass(int seconds)
    {
        for (var second = 0; second < seconds; second++)
        {
            if (_service?.Running?.Contains("bad", StringComparison.Ordinal) == true) Crash();
            world.Now += TimeSpan.FromSeconds(1);
            Step();
        }
    }

    private void Step()
    {
        _service?.Step();
        var proven = _service?.TakeReturn()
            ?? (_service is { HasPassedTrial: true } && world.IsUp ? _service.Running : null);
        if (proven is null) return;
        if (_untried is { } untried) _untried = untried with { MayBeOlder = true };
        if (_isProven && proven == (_unsaved ?? _saved)) return;
        if (world.FailsSaves)
        {
            _unsaved = proven;
            _status.ShouldNotBeNull().ShouldContain("cannot write the fallback file");
            return;
        }

        if (_isProven) _untried = null;
        (_saved, _isProven) = (proven, true);
    }
}
