using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>
/// Drives a real <see cref="Turn"/> as <see cref="TurnKeeper"/> does, with late writes and lost replies.
/// </summary>
internal sealed class ModelTurn(FleetWorld world, ModelUnit unit, ServiceProcess process)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    private readonly Turn _turn = new(
        ModelKey.Name, new(process) { Machine = unit.Machine, PidNamespace = unit.PidNamespace }, unit.Trial,
        world.Random);

    private bool _reads;

    /// <summary>When the write in flight was sent, or null.</summary>
    private TimeSpan? _sentAt;

    private TimeSpan Now => TimeSpan.FromMilliseconds(unit.UptimeMs);

    /// <returns>Whether the values are read again now.</returns>
    public bool TakeRead()
    {
        if (!_reads) return false;
        _reads = false;
        _turn.OnRead(isFresh: !unit.IsCut, Now);
        return !unit.IsCut;
    }

    public bool Step(TurnNeed need)
    {
        if (unit.IsDenied) _turn.OnDenied("the token may not write the key");
        else if (unit.IsCut && world.Now >= unit.CutNoticedAt) _turn.OnStale();
        else if (!unit.IsCut && !world.Every(seconds: 1)) See();
        if (world.Now - _sentAt > s_timeout) Answer(_sentAt!.Value, isApplied: false);
        var (mayStop, write) = _turn.Step(need, Now);
        if (write is not { } operation) return mayStop;
        var sentAt = world.Now;
        _sentAt = sentAt;
        if (unit.IsCut) return mayStop;
        world.Key.Send(unit, operation, isApplied =>
        {
            if (!unit.IsCut && !world.Every(seconds: 3)) Answer(sentAt, isApplied);
            else world.Count("lost replies");
        });
        return mayStop;
    }

    /// <summary>As at a start, which waits for the first state of the key.</summary>
    public bool IsTaken()
    {
        if (!unit.IsDenied && !unit.IsCut) See();
        return _turn.IsTaken;
    }

    public ServiceStanding Amend(ServiceStanding standing) => _turn.Amend(standing, Now);

    private void Answer(TimeSpan sentAt, bool isApplied)
    {
        if (_sentAt != sentAt) return;
        _sentAt = null;
        _reads = _turn.OnWritten(isApplied, Now);
    }

    private void See()
    {
        _turn.OnSeen(world.Key.Record);
        if (_turn.Predecessor is not { } writer) return;
        var isInProc = writer.PidNamespace == unit.PidNamespace && !world.Processes[writer.Process.Id].HasEnded;
        _turn.OnPredecessor(writer, isInProc, new OtherInstances(process, [FleetWorld.Source], world.Reports()));
    }
}
