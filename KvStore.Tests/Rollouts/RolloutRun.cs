using KvStore.Core.Node.ServiceReports.Runtime;
using KvStore.Core.Rollouts;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using Shouldly;

namespace KvStore.Tests.Rollouts;

/// <summary>
/// Runs the real <see cref="ReportTable"/> and <see cref="RolloutJudge"/> among modelled services and faults.
/// Every node and every boot of a host has a clock of its own.
/// </summary>
/// <remarks>
/// A process is good if, during the wait, it ran past its trial with values that the cluster had during the wait. It is
/// heard when its report reaches a majority. At status 0, each heard process must be good, or have an excuse.
/// </remarks>
internal sealed class RolloutRun(int seed, Action<string, long> count)
{
    private const int TickMs = 1_000, Interval = 5, Quiet = 15, Calm = 200, Retirement = Calm + 14, End = 330;
    private const int TokenBytes = 40_000;

    private readonly Random _random = new(seed);
    private readonly ModelRecords _records = new();
    private readonly List<Process> _everyone = [];
    private readonly List<(Node To, ReceivedReport Report)> _delayed = [];
    private Node[] _nodes = [];
    private Service[] _services = [];
    private Plan _plan = null!;
    private Wait _wait = null!;
    private int _now;

    private bool HasFaults => _now < Calm;

    private List<Node> Up => [.. _nodes.Where(node => node.DownUntil <= _now)];

    public void Run()
    {
        Begin();
        for (_now = 1; _now < End; _now++)
        {
            ChangeRecords();
            RestartNodes();
            foreach (var (node, report) in _delayed) Relay(node, report);
            _delayed.Clear();
            Flood();
            foreach (var service in _services) Step(service);
            var (verdict, answering) = Ask();
            if (verdict.IsConfirmed) Check(answering);
            if (verdict.IsConfirmed && _wait.Began > Retirement) return;
            if (_now == Retirement) BeginWait(_services.Length - 1, _plan.Naming == "containers", Pick(null, "a/"));
            else if (HasFaults && (verdict.IsFinal || Chance(.03)))
                BeginWait(Pick(1, 1, _services.Length), Chance(.3), Pick(null, "a/", "a/env/"));
        }

        throw new ShouldAssertException($"never 0: {string.Join(", ", _wait.Rollout.Judge().Problems)}; {_plan}");
    }

    private void Begin()
    {
        _plan = new Plan(
            Pick("units", "twins", "containers"), Pick("no", "no", "equal", "values"), Pick("", "", "shop", "other"),
            Pick(2, 8), Pick(.004, .03), Pick(0, .01, .06), Pick(0, .2, .5));
        _nodes = [.. Enumerable.Range(1, Pick(3, 5)).Select(number => new Node((ushort)number))];
        foreach (var node in _nodes) Restart(node, at: -100);
        _services = new Service[Pick(2, 3, 4)];
        for (var number = 0; number < _services.Length; number++)
        {
            var twin = _plan.Naming == "twins" && number % 2 == 1 ? _services[number - 1] : null;
            var sources = twin?.Sources ?? [.. Pick<int[]>([0], [0, 1], [2, 0], [3]).Select(at => ModelRecords.Sources[at])];
            _services[number] = new Service(number, sources, Pick(1, 6, 70)) { Boot = twin?.Boot ?? _random.Next() };
        }

        _records.EndTick();
        BeginWait(1, ignoresLost: false, rights: null);
    }

    private void BeginWait(int least, bool ignoresLost, string? rights)
    {
        var goal = new RolloutGoal(Reports.Source(Pick("a/env/", "a/")).Prefix, least, ignoresLost);
        _wait = new Wait(_now + 1, goal, new RolloutJudge(goal, (_now + 1) * TickMs), rights is null ? null : Reports.Reader(rights));
    }

    private void ChangeRecords()
    {
        // A container that has rejected the records and is gone counts as failed until they change.
        if (_now == Calm) _records.Write("a/env/k", "last");
        else if (HasFaults && Chance(.03)) _records.Write(Pick("a/env/k", "a/host/k", "b/k"), $"{_now}");
        else if (HasFaults && Chance(_records.Has("a/env/new") ? .2 : .02))
        {
            // The undo of a new key brings an earlier digest back.
            count("undos", _records.Has("a/env/new") ? 1 : 0);
            _records.Write("a/env/new", _records.Has("a/env/new") ? null : $"{_now}");
        }
        else if (_plan.Busy != "no") _records.Write("a/env/busy", _plan.Busy == "equal" ? "" : $"{_now / (_plan.Trial + 3)}");
        _records.EndTick();
    }

    private void RestartNodes()
    {
        foreach (var node in _nodes)
        {
            if (HasFaults && node.DownUntil <= _now && Chance(_plan.Restarts)) Restart(node, _now + Pick(0, 2, 7));
            if (_now % Interval == 0) node.Table.Expire(NowOf(node), isRevoked: _ => false);
        }

        if (_now == Calm && Chance(.5)) Restart(_nodes[0], End);
    }

    private void Restart(Node node, int at)
    {
        (node.DownUntil, node.OffsetMs) = (at, _random.Next());
        node.Table = new ReportTable(node.OffsetMs + (at * TickMs), TokenBytes);
    }

    /// <summary>A crash loop on another prefix exhausts a budget. That of another token never ends.</summary>
    private void Flood()
    {
        if (_plan.Flooder == "" || (_plan.Flooder == "shop" && _now is < 50 or > 150) || Up is not [var first, ..] up) return;
        var report = Reports.Of(0, "b/") with { TimeMs = _now, Reason = new string('x', _now % 3 * 300) };
        for (var i = 0; i < 6; i++)
        {
            var process = report.Process with { Id = (ulong)_random.NextInt64(), StartedMs = _now };
            var received = ReceivedReport.Of(_plan.Flooder, report with { Process = process }, 0);
            foreach (var node in Chance(.5) ? up : [first]) Relay(node, received);
        }
    }

    private void Step(Service service)
    {
        if (HasFaults && Chance(.008)) service.CutUntil = Math.Min(Calm, _now + Pick(10, 50));
        if (service.Process is null || (service.Process.Ended is { } ended && (HasFaults ? _now >= ended + service.Pause : _now == Calm)))
            Start(service);
        if (service.Process is not { Ended: null } process) return;
        var before = process.Report;
        var state = Follow(process);
        if (state == ServiceState.Current) _wait.Runs.Add((process, process.Seen));
        var retires = service.Number == 0 && _now == Retirement;
        if (retires || (HasFaults && Chance(_plan.Crashes)))
        {
            process.Ended = _now;
            state = retires ? ServiceState.Stopped : Pick(ServiceState.Stopped, ServiceState.Exited, ServiceState.Silent);
        }

        process.Report = before with { State = state };
        var isDue = state != before.State || _now - process.Sent >= Interval;
        if (isDue && state != ServiceState.Silent && service.CutUntil <= _now) Send(process, retires);
    }

    private void Start(Service service)
    {
        if (_plan.Naming != "twins" && _now - service.Process?.Ended > 3 && Chance(.5))
        {
            count("reboots", 1);
            service.Boot = _random.Next();
        }

        var host = _plan.Naming switch { "units" => service.Number, "twins" => service.Number / 2, _ => _everyone.Count };
        var unit = _plan.Naming == "containers" ? "" : "shop.service";
        var identity = new ServiceProcess(
            (ulong)_everyone.Count, $"{host}", unit, "shop", (ulong)service.Boot, NowOf(service));
        var report = Reports.Of(0) with { Process = identity, State = ServiceState.Trial };
        _everyone.Add(service.Process = new Process(service, _now) { Report = report, Seen = _now - 1 - service.Number });
    }

    /// <summary>Each watch lags. New values begin a trial, and equal ones only move the digests.</summary>
    private ServiceState Follow(Process process)
    {
        var (state, seen) = (process.Report.State, _now - 1 - process.Service.Number);
        if (process.Service.CutUntil <= _now)
        {
            if (_now == Calm || process.Service.Sources.Any(at => _records[seen, at].Values != _records[process.Seen, at].Values))
                (state, process.TrialBegan) = (ServiceState.Trial, _now);
            process.Seen = seen;
        }

        if (state != ServiceState.Trial || _now - process.TrialBegan < _plan.Trial) return state;
        return HasFaults && Chance(.1) ? ServiceState.Rejected : ServiceState.Current;
    }

    private void Send(Process process, bool reachesOneNode)
    {
        process.Sent = _now;
        var report = process.Report with
        {
            Sequence = (ulong)_now << 16,
            TimeMs = NowOf(process.Service),
            Sources = [.. process.Service.Sources.Select(source => (source, _records[process.Seen, source].Digest))],
        };
        process.Marks |= report.State == ServiceState.Current ? ServiceMarks.HasPassed : default;
        report = report.Next(
            process.Marks | (report.State == ServiceState.Rejected ? ServiceMarks.HasFailed : default));
        var reached = Reachable();
        _random.Shuffle(reached);
        if (reached is not [var first, .. var others]) return;
        if (!first.Table.TryAdd(ReceivedReport.Of("shop", report, NowOf(first)), isFromService: true, NowOf(first)))
        {
            process.Refused = (_now, first.Table);
            return;
        }

        var relayed = first.Table.TakeBatch().ShouldHaveSingleItem().Shifted(-NowOf(first));
        if (reachesOneNode) return;
        if (reached.Length <= _nodes.Length / 2) _delayed.AddRange(others.Select(node => (node, relayed)));
        else process.Heard = (_now, reached, IsDropped: others.Count(node => Relay(node, relayed)) < others.Length);
    }

    private bool Relay(Node node, ReceivedReport report) =>
        node.DownUntil <= _now && node.Table.TryAdd(report.Shifted(NowOf(node)), isFromService: false, NowOf(node));

    private (RolloutVerdict Verdict, Node[] Answering) Ask()
    {
        var (answering, prefix, rollout) = (Reachable(), _wait.Goal.Prefix, _wait.Rollout);
        var answers = _nodes.Select(node => answering.Contains(node)
            ? node.Table.Read(node.Number, prefix, NowOf(node))
            : new ServicesReply([], [(node.Number, ReportCoverage.Missing)]));
        rollout.OnReply(ServicesReply.Merge([.. answers]).SeenBy(_wait.Token, prefix), _now * TickMs);
        foreach (var source in _wait.Watched)
            rollout.OnChanges(source, [.. _records.Changes.Where(change => change.Key.Span.StartsWith(source.Prefix))]);
        foreach (var source in rollout.UnreadSources)
        {
            (_wait.Token?.Covers(source.Prefix, writes: false) ?? true).ShouldBeTrue("the token sees a hidden prefix");
            rollout.OnRead(source, _records[_now, source].Digest);
            _wait.Watched.Add(source);
        }

        var verdict = rollout.Judge();
        foreach (var problem in verdict.Problems) count($"{problem}", 1);
        return (verdict, answering);
    }

    private void Check(Node[] answering)
    {
        count("confirmed among faults", HasFaults ? 1 : 0);
        var good = _wait.Runs.Where(run => run.Process.Service.Sources.All(source => HadValues(source, run.Seen)))
            .Select(run => run.Process).ToHashSet();
        good.DistinctBy(process => process.Service).Count()
            .ShouldBeGreaterThanOrEqualTo(_wait.Goal.MinServices ?? 1, $"{_now}");
        foreach (var process in _everyone.Except(good))
        {
            var falseZero = $"false 0 at {_now}: {process.Report} is not good; {_plan}";
            if (process.Refused is var (refused, table) && _now - refused <= Quiet)
                answering.Any(node => node.Table == table).ShouldBeFalse(falseZero);
            if (process.Heard is not var (heard, witnesses, isDropped)) continue;
            var isExcused = process.Report.State == ServiceState.Stopped || _wait.Goal.IgnoresLost || isDropped
                || process is { Report: { State: ServiceState.Exited, Process.Unit: "" }, Marks: ServiceMarks.None }
                || _everyone.Any(other => other.Report.Process.Host == process.Report.Process.Host && other.Started > heard)
                || witnesses.Any(node => node.DownUntil > heard);
            (_now - heard > Quiet && isExcused).ShouldBeTrue(falseZero);
        }
    }

    /// <summary>Whether the cluster had the values of that tick during the wait, or the wait is not about them.</summary>
    private bool HadValues(ServiceSource source, int seen) =>
        source.Prefix[0] == 'b' || (source == ModelRecords.Sources[1] && _wait.Goal.Prefix.Length > 2)
        || Enumerable.Range(_wait.Began, _now + 1 - _wait.Began).Any(at => _records[at, source].Values == _records[seen, source].Values);

    private Node[] Reachable() => [.. Up.Where(_ => !(HasFaults && Chance(_plan.Loss)))];

    private long NowOf(Node node) => node.OffsetMs + (_now * TickMs);

    private long NowOf(Service service) => service.Boot + (_now * TickMs);

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private sealed record Plan(string Naming, string Busy, string Flooder, int Trial, double Crashes, double Restarts, double Loss);

    private sealed record Wait(int Began, RolloutGoal Goal, RolloutJudge Rollout, AccessToken? Token)
    {
        public List<ServiceSource> Watched { get; } = [];

        /// <summary>The truth: which processes have run past a trial, with the values of which tick.</summary>
        public HashSet<(Process Process, int Seen)> Runs { get; } = [];
    }

    private sealed class Node(ushort number)
    {
        public ushort Number => number;
        public ReportTable Table { get; set; } = null!;
        public long OffsetMs { get; set; }
        public int DownUntil { get; set; }
    }

    private sealed class Service(int number, ServiceSource[] sources, int pause)
    {
        public int Number => number;
        public ServiceSource[] Sources => sources;
        public int Pause => pause;
        public long Boot { get; set; }
        public int CutUntil { get; set; }
        public Process? Process { get; set; }
    }

    private sealed class Process(Service service, int started)
    {
        public Service Service => service;
        public int Started { get; } = started;
        public int TrialBegan { get; set; } = started;
        public required ServiceReport Report { get; set; }
        public required int Seen { get; set; }
        public int Sent { get; set; } = -Interval;
        public int? Ended { get; set; }
        public ServiceMarks Marks { get; set; }
        public (int Tick, Node[] Witnesses, bool IsDropped)? Heard { get; set; }
        public (int Tick, ReportTable By)? Refused { get; set; }
    }
}
