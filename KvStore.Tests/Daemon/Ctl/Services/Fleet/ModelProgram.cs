using KvStore.Daemon.Ctl.Framework.Children;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>What a program does with a bad value.</summary>
internal enum Symptom
{
    CrashesAtOnce,

    /// <summary>It serves for <see cref="ProgramTraits.Lifetime"/>, or else until just before its trial ends.</summary>
    CrashesLate,

    ExitsWithZero,

    /// <summary>It runs on, and does not serve. Under `exec`, only a check notices that.</summary>
    Hangs,
}

/// <summary>How the program of a unit behaves.</summary>
/// <param name="IsWrapped">
/// Whether a script pipes it into `tee`, which hides its status, and ends a moment later.
/// </param>
internal sealed record ProgramTraits(Symptom Symptom, bool IsWrapped, bool IgnoresSigterm)
{
    /// <summary>How long it needs at least until it serves. It may need twice as long.</summary>
    public TimeSpan StartTime { get; init; }

    public TimeSpan? Lifetime { get; init; }
}

/// <summary>One run of a program.</summary>
internal sealed class ModelProgram
{
    private static readonly TimeSpan s_stopTimeout = TimeSpan.FromSeconds(8);

    private readonly FleetWorld _world;
    private readonly ProgramTraits _traits;
    private (TimeSpan At, ChildExit Exit) _end = (TimeSpan.MaxValue, default);

    /// <param name="isJob">Whether it succeeds after a moment, as the command of a watch does.</param>
    public ModelProgram(FleetWorld world, ProgramTraits traits, string value, TimeSpan trial, bool isJob)
    {
        (_world, _traits, Value, Began) = (world, traits, value, world.Now);
        ReadyAt = Began + (traits.StartTime * world.Pick(1, 1.5, 2));
        if (!FleetWorld.IsBad(value))
        {
            if (isJob) _end = (Began + world.Seconds(0.5, 2), new ChildExit(0));
            return;
        }

        world.Count($"{traits.Symptom}");
        var delay = traits.Symptom == Symptom.CrashesLate
            ? ReadyAt - Began + (traits.Lifetime ?? trial - FleetWorld.Tick)
            : world.Seconds(0, 0.5);

        // The status is all that a watch knows of its command.
        var isZero = !isJob && (traits.IsWrapped || traits.Symptom == Symptom.ExitsWithZero);
        if (traits.Symptom != Symptom.Hangs) _end = (Began + delay, new ChildExit(isZero ? 0 : 1));
    }

    public string Value { get; }

    public TimeSpan Began { get; }

    public TimeSpan ReadyAt { get; }

    /// <summary>Whether its health check would succeed.</summary>
    public bool Serves => _world.Now >= ReadyAt && !IsTerminated && Exit is null
        && (IsWell || _traits.Symptom == Symptom.CrashesLate);

    public bool IsWell => !FleetWorld.IsBad(Value) && !IsTerminated && Exit is null;

    public bool IsTerminated { get; private set; }

    /// <summary>Null while it runs.</summary>
    public ChildExit? Exit => _world.Now >= _end.At ? _end.Exit : null;

    public void Crash() => _end = (_world.Now, new ChildExit(_traits.IsWrapped ? 0 : 2));

    public void Kill() => _end = (_world.Now, ChildExit.Killed);

    public void Terminate()
    {
        if (IsTerminated) return;
        IsTerminated = true;
        if (_traits.IgnoresSigterm) _world.Count("kills after SIGTERM");
        var end = _traits.IgnoresSigterm
            ? (At: _world.Now + s_stopTimeout, ChildExit.Killed)
            : (At: _world.Now + (_traits.IsWrapped ? FleetWorld.Tick : default), new ChildExit(0));
        if (end.At < _end.At) _end = end;
    }
}
