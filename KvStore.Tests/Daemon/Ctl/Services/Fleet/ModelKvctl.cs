using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>A process of kvctl: its watch, its reports, and the truth about its program.</summary>
internal abstract class ModelKvctl(FleetWorld world, ModelUnit unit, ServiceProcess process)
{
    private readonly ReportComposer _composer = new(process, [FleetWorld.Source, FleetWorld.LocalSource]);
    private TimeSpan _sentAt;
    private ScanRecord? _seen;
    private (bool IsStale, int Local, bool IsEmptied) _shown = (false, unit.Local, unit.IsEmptied);

    public ModelProgram? Program { get; protected set; }

    /// <summary>Its exit status, once it has ended.</summary>
    public int? Status { get; private set; }

    /// <summary>What it has last reported, or tried to.</summary>
    public ServiceState State { get; private set; }

    public bool HasEnded => Status is not null;

    public bool IsInterrupted { get; private set; }

    /// <summary>The value with which its program has passed a trial, and still runs.</summary>
    public abstract string? Proven { get; }

    /// <summary>What was true when the nodes got its last report. Null if they got none.</summary>
    public HeardTruth? Heard { get; private set; }

    /// <summary>The record with which its program has failed in a trial, and not passed one since.</summary>
    protected ScanRecord? FailedWith { get; set; }

    /// <summary>Null unless it takes turns.</summary>
    protected ModelTurn? Turn { get; } = unit.IsRolling ? new ModelTurn(world, unit, process) : null;

    /// <summary>The state of the second prefix, as its watch shows it.</summary>
    protected (int Version, bool IsEmptied) Local => (_shown.Local, _shown.IsEmptied);

    protected ScanRecord? Seen => _seen;

    protected ServiceProcess Process => _composer.Process;

    protected FleetWorld World => world;

    protected ModelUnit Unit => unit;

    public void Step()
    {
        // A watch may lag, but not after the read that follows a put of the turn.
        var hasRead = Turn?.TakeRead() == true;
        var shown = unit.IsCut
            ? _shown with { IsStale = world.Now >= unit.CutNoticedAt }
            : (false, unit.Local, unit.IsEmptied);
        var hasNews = shown != _shown || (!unit.IsCut && _seen?.Revision != world.Latest.Revision);
        if (hasNews && (_seen is null || hasRead || !world.Every(seconds: 1)))
        {
            if (!unit.IsCut) _seen = world.Latest;
            var isSame = FailedWith is { } failed && failed.ValueText == _seen?.ValueText
                && shown.Item2 == _shown.Local;
            FailedWith = isSame ? _seen : null;
            _shown = shown;
            OnWatch(_shown.IsStale);
        }

        if (IsInterrupted) Program?.Terminate();
        if (IsInterrupted && Program is null or { Exit: not null }) End(0, ServiceState.Stopped);
        else Act();
    }

    public virtual void Interrupt() => IsInterrupted = true;

    public void Kill() => (Status, Program) = (137, null);

    /// <summary>A replica without a majority answers the first read with an old record.</summary>
    protected void ReadStale(ScanRecord record)
    {
        (_seen, _shown, unit.CutNoticedAt) = (record, _shown with { IsStale = true }, world.Now);
        OnWatch(isStale: true);
    }

    protected abstract void OnWatch(bool isStale);

    protected abstract void Act();

    protected void Report(ServiceStanding standing)
    {
        var isDue = world.Now - _sentAt >= TimeSpan.FromMilliseconds(ServiceReport.IntervalMs);
        standing = Turn?.Amend(standing) ?? standing;
        if (standing.Digests is [var digest])
            standing = standing with { Digests = [digest, new((uint)Local.Version + 1)] };
        State = standing.State;
        if (_composer.Set(standing) || isDue) Send(isDeliberateEnd: false);
    }

    /// <param name="isFailure">Whether the rules count the end as a failure, whatever kvctl reports.</param>
    protected void End(int status, ServiceState state, bool isFailure = false)
    {
        world.Tell($"{unit}: kvctl ends with {status}, {state}");
        (Status, Program) = (status, null);
        _composer.End(state, IsInterrupted ? "" : $"exited with {status}");
        Send(isDeliberateEnd: !isFailure);
    }

    private void Send(bool isDeliberateEnd)
    {
        _sentAt = world.Now;
        if (unit.IsCut) return;
        world.Receive(_composer.Next(unit.UptimeMs));
        var hadPassed = Proven is not null || Heard?.HadPassed == true;
        Heard = new HeardTruth(world.Now, isDeliberateEnd, isDeliberateEnd ? null : FailedWith, hadPassed);
    }
}

/// <param name="IsDeliberateEnd">Whether it was stopped, or its program has finished as a job may.</param>
internal sealed record HeardTruth(TimeSpan At, bool IsDeliberateEnd, ScanRecord? FailedWith, bool HadPassed);
