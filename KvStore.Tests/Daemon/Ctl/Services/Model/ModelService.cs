using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services.Model;

/// <summary>Drives a supply as <see cref="Restarter"/> does, and checks its starts, stops and reports.</summary>
internal sealed class ModelService(ServiceWorld world, ValueSupply supply)
{
    private readonly ValueChoice _choice = supply.Choice;
    private bool _isStopping;
    private bool _hasWatch;

    /// <summary>The values to which a crash after the trial has led back, until the caller has taken them.</summary>
    private string? _returned;

    /// <summary>The failures with the present values of the cluster. Null if a kept prefix hides which count.</summary>
    private int? _failures = 0;
    private TimeSpan _failedAt;
    private string? _values;
    private string[] _changedKeys = [];
    private bool _isRewritten;
    private bool _hasCopyFailed;

    /// <summary>The digests of the cluster's records, if the service has reported those as rejected.</summary>
    private RecordDigest[]? _rejected;

    public ValueSupply Supply => supply;

    /// <summary>The variables of the program, while it runs.</summary>
    public string? Running { get; private set; }

    public bool HasPassedTrial => Running is not null && !_isStopping && _choice.HasPassed;

    /// <summary>Whether the rules demand exactly the cluster's values, unless those are rejected.</summary>
    public bool FollowsCluster => world.IsUsable && world.HasKeys("env/");

    public string? TakeReturn() => Interlocked.Exchange(ref _returned, null);

    public void OnUpdate()
    {
        _hasWatch |= world.IsUp;
        if (!FollowsCluster) (_failures, _values) = (null, null);
        else if (_values is not null && _values != world.Values) (_failures, _isRewritten) = (0, false);
        if (FollowsCluster) _values = world.Values;
        if (_hasWatch) world.Offer(supply);
    }

    public void OnWrite(string key) => _isRewritten |= _failures >= 2 && _changedKeys.Contains(key);

    /// <summary>Lets kvctl act. A stop lasts until the next call.</summary>
    public void Step()
    {
        if (_isStopping) End();
        Publish();
        if (Running is null && !_choice.IsPausing) Start();
        if (Running is null)
        {
            (world.Now - _failedAt).ShouldBeLessThan(TimeSpan.FromSeconds(10), "a pause");
            _hasCopyFailed.ShouldBeTrue("the program returns to its copy at once");
        }
        else if (Running != ServiceWorld.TextOf(_choice.Wanted!.Variables))
        {
            _isStopping = true;
            _choice.DecideStop(mayRestart: true, "").ShouldNotBeNull();
            Publish();
        }
        else if (_failures is { } failures && IsAttemptDue(failures))
        {
            Running.ShouldBe(world.Values, $"after {failures} failures");
        }
    }

    /// <returns>Whether kvctl continues.</returns>
    public bool Crash()
    {
        if (Running is null || _isStopping) return true;
        var hadOthers = HasOthers();
        var awaitsAttempt = _choice.Reason?.EndsWith("a second attempt follows", StringComparison.Ordinal) == true;
        var hadPassed = HasPassedTrial;
        _choice.OnStopping();
        _choice.Standing().State.ShouldNotBe(ServiceState.Current);
        var continues = _choice.OnExit(new ChildExit(1), world.Now) is null;
        var hasOthers = HasOthers();
        if (hasOthers && !hadOthers)
        {
            world.Count("returns after a trial");
            _returned = ServiceWorld.TextOf(_choice.Saved!.Variables);
        }

        // A failed save does not change the good values in memory, but a stale watch delays that change.
        if (!(hadPassed && hadOthers)) continues.ShouldBe(awaitsAttempt || hasOthers);
        _hasCopyFailed = !hasOthers;
        if (hasOthers && !awaitsAttempt && Running == _values) CountFailure();
        else if (hasOthers) (_failures, _failedAt) = (null, world.Now);
        End();
        if (continues) Step();
        return continues;
    }

    private bool HasOthers() => _choice.Saved is { } saved && ServiceWorld.TextOf(saved.Variables) != Running;

    private void CountFailure()
    {
        (_failures, _failedAt, _isRewritten) = (_failures + 1, world.Now, false);
        var old = _choice.Saved?.Records.SelectMany(part => part).Select(record => (record.KeyText, record.ValueText));
        _changedKeys = [.. world.Records.Keys.Where(key => old?.Contains((key, world.Records[key].ValueText)) != true)];
        if (_failures == 2) world.Count("rejections");
    }

    private bool IsAttemptDue(int failures) => failures switch
    {
        0 => true,
        1 => world.Now - _failedAt >= TimeSpan.FromSeconds(10),
        _ => _isRewritten && world.Now - _failedAt >= TimeSpan.FromSeconds(5 << (failures - 2)),
    };

    private void End()
    {
        (Running, _isStopping) = (null, false);
        if (_hasWatch) world.Offer(supply);
    }

    private void Start()
    {
        var values = ServiceWorld.TextOf(_choice.Start().Variables);
        Publish();
        Running = values;
        _choice.OnRunning(world.Now);
        if (_failures is not (int failures and > 0) || values != world.Values) return;
        world.Count(failures < 2 ? "second attempts" : "attempts after a rewrite");
        (world.Now - _failedAt).ShouldBeGreaterThanOrEqualTo(TimeSpan.FromSeconds(3), "a pause");
        if (failures >= 2) IsAttemptDue(failures).ShouldBeTrue("rejected values need a rewrite");
    }

    private void Publish()
    {
        world.Publish(supply);
        var (state, digests, _) = _choice.Standing();
        world.Count($"{state}");
        digests.ShouldBe(_hasWatch ? [.. world.Reading.Records.Select(RecordDigest.Of)] : null);
        var isCurrent = HasPassedTrial && Running == world.Values;
        if (!_hasWatch) state.ShouldBe(ServiceState.Behind);
        if (state == ServiceState.Current) isCurrent.ShouldBeTrue("the report says current");
        if (isCurrent && FollowsCluster) state.ShouldBe(ServiceState.Current);
        if (_failures is { } failures) (state == ServiceState.Rejected).ShouldBe(failures >= 2 && !_isRewritten);
        if (_rejected?.SequenceEqual(digests!) == true) state.ShouldBe(ServiceState.Rejected, "a rejection is final");
        _rejected = state == ServiceState.Rejected ? digests : null;
    }
}
