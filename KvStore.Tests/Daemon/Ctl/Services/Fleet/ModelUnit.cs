using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

internal enum RestartPolicy
{
    Always,
    OnFailure,
    No,
}

/// <summary>A service on one host, with the service manager that restarts it.</summary>
/// <param name="name">The systemd unit. Empty for a container, whose host name changes at each start.</param>
internal sealed class ModelUnit(FleetWorld world, string name, string host)
{
    private const int StartLimit = 5;

    private readonly Queue<TimeSpan> _starts = [];
    private long _bootMs = host == "laptop" ? 0 : world.Random.Next(100_000_000);
    private TimeSpan? _startAt = TimeSpan.Zero;

    public string Name => name;

    public RestartPolicy Restart { get; init; } = world.Pick(Enum.GetValues<RestartPolicy>());

    public TimeSpan RestartPause { get; init; } = world.Seconds(0.5, 1, 5, 20);

    public bool HasStartLimit { get; init; } = world.Pick(false, true);

    /// <summary>Whether it takes turns and has, unless it is a watch, --check.</summary>
    public bool IsRolling { get; init; }

    /// <summary>Whether it is a program outside a unit, and no container.</summary>
    public bool KeepsHostName { get; init; }

    public string Machine => host;

    public string PidNamespace { get; init; } = "pid:[1]";

    /// <summary>Whether its checks fail for a cause on its host.</summary>
    public bool IsSick { get; set; }

    /// <summary>Whether its token may not write the key of the turn.</summary>
    public bool IsDenied { get; set; }

    /// <summary>The version of its second prefix.</summary>
    public int Local { get; set; }

    /// <summary>Whether its second prefix is empty, so that it keeps the old variables of that.</summary>
    public bool IsEmptied { get; set; }

    public ProgramTraits Traits { get; init; } =
        new(world.Pick(Enum.GetValues<Symptom>()), world.Pick(false, false, true), world.Pick(false, false, true));

    public TimeSpan Trial { get; init; } = world.Seconds(2, 6);

    public bool IsWatch { get; init; } = world.Pick(false, false, false, true);

    public bool HasFallback { get; init; } = world.Pick(false, true);

    /// <summary>The content of its fallback file.</summary>
    public ValueSet? Saved { get; set; }

    public TimeSpan? SavedStartTime { get; set; }

    /// <summary>The values with which its program has started.</summary>
    public List<string> Starts { get; } = [];

    /// <summary>Until then, its host reaches no node.</summary>
    public TimeSpan CutUntil { get; set; }

    /// <summary>Until then, its watches take a cut for silence.</summary>
    public TimeSpan CutNoticedAt { get; set; }

    public bool IsCut => world.Now < CutUntil;

    public long UptimeMs => _bootMs + world.NowMs;

    public List<ModelKvctl> Processes { get; } = [];

    public ModelKvctl? Running => Processes is [.., { HasEnded: false } last] ? last : null;

    public void Step()
    {
        if (Running is null && world.Now >= _startAt) Start();
        if (Running is not { } kvctl) return;
        kvctl.Step();
        if (kvctl.HasEnded) OnEnded(kvctl);
    }

    /// <summary>As `systemctl reset-failed` and `start`. It also starts a unit again that is being stopped.</summary>
    public void Repair()
    {
        _starts.Clear();
        _startAt = world.Now;
    }

    public void Stop()
    {
        _startAt = null;
        Running?.Interrupt();
    }

    public void Kill()
    {
        if (Running is not { } kvctl) return;
        kvctl.Kill();
        OnEnded(kvctl);
    }

    /// <summary>Its host loses power, and boots again after some time.</summary>
    public void Reboot(TimeSpan downtime)
    {
        Running?.Kill();
        _startAt = world.Now + downtime;
        _bootMs = world.Random.Next(1, 400) - (long)_startAt.Value.TotalMilliseconds;
    }

    public override string ToString() => $"{name} on {host}";

    private void Start()
    {
        _startAt = null;
        while (_starts.TryPeek(out var first) && world.Now - first > TimeSpan.FromSeconds(10)) _starts.Dequeue();
        if (HasStartLimit && _starts.Count >= StartLimit)
        {
            world.Count("start limits");
            return;
        }

        _starts.Enqueue(world.Now);
        var hostName = name is "" && !KeepsHostName ? $"{host}-{Processes.Count}" : host;
        var program = name is "" ? host : "app";
        var process = new ServiceProcess(
            (ulong)world.Random.NextInt64(), hostName, name, program, (ulong)_bootMs, UptimeMs);
        Processes.Add(IsWatch ? new ModelWatch(world, this, process) : new ModelExec(world, this, process));
        world.Processes[process.Id] = Processes[^1];
    }

    private void OnEnded(ModelKvctl kvctl)
    {
        var restarts = Restart == RestartPolicy.Always || (Restart == RestartPolicy.OnFailure && kvctl.Status != 0);
        if (restarts && !kvctl.IsInterrupted) _startAt = world.Now + RestartPause;
    }
}
