using System.Globalization;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Load;
using KvStore.Tests.Chaos.Network;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Simulation.Checkers;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>Injects faults into a cluster, one or two at a time, ends them, and waits until strong writes succeed everywhere again.</summary>
internal sealed class ChaosNemesis(ChaosCluster cluster, ChaosPlan plan, KvClient client, Membership membership, Availability availability,
    ChaosJournal journal)
{
    private const long NsPerMs = 1_000_000;
    private const int RecoverWithinMs = 15_000;
    private static readonly TimeSpan s_convergesWithin = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Writes succeed, but a node that was cut off may not receive heartbeats from all others yet: TCP may wait as long as the cut has lasted.
    /// </summary>
    private const long ReconnectNs = 1_000_000_000;

    private const int LookEveryMs = 20;
    private const int OneMegabitPerMs = 125;
    private const int DiskWorksMs = 20;
    private const int ProcessRunsMs = 100;
    private const long BytesPerMiB = 1 << 20;

    private readonly List<FaultSpan> _spans = [];
    private readonly List<Absence> _absences = [];
    private readonly List<Healing> _healings = [];
    private readonly List<Func<LinkWeather, LinkWeather>> _weathers = [];
    private readonly List<(long FromNs, long UntilNs)> _troubles = [];
    private Task _change = Task.CompletedTask;

    public IReadOnlyList<FaultSpan> Spans => _spans;

    /// <summary>The periods in which faults cut off or killed nodes.</summary>
    public IReadOnlyList<Absence> Absences => _absences;

    public IReadOnlyList<Healing> Healings => _healings;

    /// <summary>Injects faults until a moment of the journal's clock, or until it is stopped. All faults are over when it returns.</summary>
    /// <param name="healed">Runs after each fault, when strong writes succeed again.</param>
    public void Run(long untilNs, Action healed, CancellationToken stop)
    {
        foreach (var (done, faults) in plan.Faults.Index())
        {
            if (journal.NowNs >= untilNs && done >= plan.MinFaults) break;
            if (stop.WaitHandle.WaitOne(plan.NextPauseMs())) break;
            Bring(faults, stop);
            healed();
        }

        EndNs = journal.NowNs;
    }

    /// <summary>
    /// Whether a request may have failed that was in flight from one moment to another: something was wrong meanwhile, or a node died. That members
    /// come and go is no excuse.
    /// </summary>
    public bool Excuses(long fromNs, long untilNs) =>
        _troubles.Concat(membership.Deaths).Any(trouble => trouble.FromNs <= untilNs && fromNs <= trouble.UntilNs);

    /// <summary>When the last fault was over.</summary>
    public long EndNs { get; private set; }

    /// <summary>Injects faults together, ends them, and waits until strong writes succeed everywhere.</summary>
    public void Bring(ChaosFault[] faults, CancellationToken stop)
    {
        var beginNs = journal.NowNs;
        var ends = new List<(Action End, ChaosFault Fault, long AtNs)>();
        foreach (var drawn in faults)
        {
            var fault = Aim(drawn);
            journal.Say($"FAULT {fault}{Led(fault)}");
            var end = Begin(fault, stop);
            ends.Add((end, fault, journal.NowNs + (fault.DurationMs * NsPerMs)));
        }

        // A change may need the nodes that another fault holds.
        foreach (var (end, fault, atNs) in ends.OrderBy(e => e.Fault.IsChange).ThenBy(e => e.AtNs))
        {
            if (atNs - journal.NowNs is var leftNs and > 0) stop.WaitHandle.WaitOne((int)(leftNs / NsPerMs));
            end();
            journal.Say($"end of {ChaosFault.NameOf(fault.Kind)}");
        }

        var span = new FaultSpan(faults, beginNs, journal.NowNs);
        _spans.Add(span);
        AwaitRecovery(span);
        if (!faults.All(fault => fault.IsChange || fault.IsStrike)) _troubles.Add((beginNs, journal.NowNs + Math.Max(ReconnectNs, span.EndNs - beginNs)));
        if (plan.AwaitsConvergence) AwaitConvergence(span);
        if (faults.Any(fault => fault.IsChange)) membership.CheckPlaces();
    }

    /// <summary>Node numbers in a plan are indexes into the current members.</summary>
    private ChaosFault Aim(ChaosFault drawn)
    {
        var nodes = cluster.Nodes;
        var node = drawn.Node switch
        {
            ChaosFault.WhoLeadsMost => Primary(),
            ChaosFault.Newest => nodes[^1],
            _ => nodes[(drawn.Node - 1) % nodes.Count],
        };
        var others = nodes.Where(each => each != node).ToList();
        return drawn with { Node = node.Number, Other = others[drawn.Other % others.Count].Number };
    }

    private void AwaitRecovery(FaultSpan span)
    {
        var deadlineNs = span.EndNs + (RecoverWithinMs * NsPerMs);
        using var never = new ManualResetEvent(false);
        while (availability.WithoutSuccessSince(span.EndNs) is { Count: > 0 } without)
        {
            if (journal.NowNs > deadlineNs)
            {
                journal.Problem("recovery",
                    $"no strong writes {RecoverWithinMs} ms after the end of {span.Kind}, on partitions "
                    + $"{string.Join(", ", without.Select(probe => StrongProbe.PartitionOf(probe, cluster.Partitions)))}");
                return;
            }

            never.WaitOne(LookEveryMs);
        }

        var figures = FaultFigures.Of([span], [.. availability.GapsUntil(journal.NowNs).Where(g => g.UntilNs > span.BeginNs)]).Single(f => f.Kind == span.Kind);
        journal.Say($"strong writes everywhere; longest without {figures.Longest}, of which {figures.LongestAfterSeconds:F2} s after the end");
    }

    private void AwaitConvergence(FaultSpan span)
    {
        var convergence = new Convergence(client, cluster.Partitions);
        if (convergence.AwaitAsync(s_convergesWithin - TimeSpan.FromSeconds(SecondsSince(span.EndNs))).GetAwaiter().GetResult() is { } trouble)
        {
            journal.Problem("convergence", $"{s_convergesWithin.TotalSeconds} s after the end of {span.Kind}, a replica still lacks something: {trouble}");
            return;
        }

        var healing = new Healing(span, SecondsSince(span.EndNs), convergence.StoredBytes);
        _healings.Add(healing);
        journal.Say(string.Create(CultureInfo.InvariantCulture, $"all replicas have everything, {healing.Seconds:F1} s after the end of {span.Kind}"));
    }

    private double SecondsSince(long ns) => (journal.NowNs - ns) / 1e9;

    /// <returns>What ends it.</returns>
    private Action Begin(ChaosFault fault, CancellationToken stop)
    {
        var node = cluster[fault.Node];
        if (fault.IsChange)
        {
            var change = _change =
                Task.Factory.StartNew(() => membership.Make(fault), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            return () => change.GetAwaiter().GetResult();
        }

        if (fault.IsStrike) return Strike(fault);
        switch (fault.Kind)
        {
            case ChaosFaultKind.Kill:
                stop.WaitHandle.WaitOne(fault.Amount);
                return Hold([node]);
            case ChaosFaultKind.KillPrimary:
                return Hold([Primary()]);
            case ChaosFaultKind.KillTwo:
                return Hold([node, cluster[fault.Other]]);
            case ChaosFaultKind.KillAll:
                return Hold(cluster.Nodes);
            case ChaosFaultKind.PowerCut:
                stop.WaitHandle.WaitOne(fault.Amount);
                var nodes = cluster.Nodes;
                var start = Hold(nodes);
                Parallel.ForEach(nodes, each => each.Disk.LosePower());
                return start;
            case ChaosFaultKind.RestartStorm:
                return Meanwhile(() => Storm(fault, stop));
            case ChaosFaultKind.Restart:
                node.StopAndStart();
                return Nothing;
            case ChaosFaultKind.Pause:
                node.Pause();
                return node.Continue;
            case ChaosFaultKind.PausePrimary:
                var primary = Primary();
                primary.Pause();
                return primary.Continue;
            case ChaosFaultKind.DiskFull:
                node.Disk.Fill(fault.Amount * BytesPerMiB);
                return node.Disk.Free;
            case ChaosFaultKind.DiskFullOnAll:
                foreach (var each in cluster.Nodes) each.Disk.Fill(fault.Amount * BytesPerMiB);
                return () =>
                {
                    foreach (var each in cluster.Nodes) each.Disk.Free();
                };
            case ChaosFaultKind.SlowDisk:
                return Meanwhile(() => Again(fault, node.Disk.Freeze, node.Disk.Thaw, DiskWorksMs, stop));
            case ChaosFaultKind.Stutter:
                return Meanwhile(() => Again(fault, node.Pause, node.Continue, ProcessRunsMs, stop));
            case ChaosFaultKind.WallClock:
                node.Clock.Set(fault.Amount);
                return () => node.Clock.Set(0);
            default:
                return BeginOnNetwork(fault, stop);
        }
    }

    private Action Strike(ChaosFault fault)
    {
        if (membership.Victim(fault, _change) is not { } victim)
        {
            journal.Say("the change has ended before");
            return Nothing;
        }

        journal.Say($"kill -9 of {victim.Name}");
        membership.Kill(victim);
        return victim.Release;
    }

    private Action BeginOnNetwork(ChaosFault fault, CancellationToken stop)
    {
        var node = fault.Node;
        switch (fault.Kind)
        {
            case ChaosFaultKind.Isolate:
                return Part([cluster[node]], () => Cut([.. Others(node).Append(0).SelectMany(other => Both(node, other))]));
            case ChaosFaultKind.IsolateFromPeers:
                return Part([cluster[node]], () => Cut([.. Others(node).SelectMany(other => Both(node, other))]));
            case ChaosFaultKind.IsolateAllFromPeers:
                return Part(cluster.Nodes, () => Cut([.. cluster.Nodes.SelectMany(each => Others(each.Number).Select(other => (each.Number, other)))]));
            case ChaosFaultKind.Mute:
                return Cut([.. Others(node).Select(other => (node, other))]);
            case ChaosFaultKind.Deafen:
                return Cut([.. Others(node).Select(other => (other, node))]);
            case ChaosFaultKind.Bridge:
                return Cut([.. Both(node, fault.Other)]);
            case ChaosFaultKind.Flap:
                return Meanwhile(() => Flap(fault, stop));
            case ChaosFaultKind.Delay:
                return Weather(w => w with { DelayMs = 50, JitterMs = 100 });
            case ChaosFaultKind.Loss:
                return Weather(w => w with { LostPermille = fault.Amount });
            case ChaosFaultKind.Disorder:
                return Weather(w => w with { JitterMs = 20, TwicePermille = 100 });
            case ChaosFaultKind.HearsLate:
                cluster.Wire.Links.Delay(node, fault.Amount);
                return () => cluster.Wire.Links.Delay(node, 0);
            case ChaosFaultKind.SlowLink:
                cluster.Wire.Links.Throttle(node, OneMegabitPerMs);
                return () => cluster.Wire.Links.Throttle(node, 0);
            default:
                throw new InvalidOperationException($"{fault.Kind} is no fault that is known here");
        }
    }

    /// <summary>Something is on for the fault's amount, then off for a moment, until the fault is over.</summary>
    private void Again(ChaosFault fault, Action begin, Action end, int pauseMs, CancellationToken stop)
    {
        var untilNs = journal.NowNs + (fault.DurationMs * NsPerMs);
        while (journal.NowNs < untilNs && !stop.IsCancellationRequested)
        {
            begin();
            try
            {
                stop.WaitHandle.WaitOne(fault.Amount);
            }
            finally
            {
                end();
            }

            stop.WaitHandle.WaitOne(pauseMs);
        }
    }

    private static void Nothing()
    {
    }

    private static Action Meanwhile(Action act)
    {
        var acting = Task.Factory.StartNew(act, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        return () => acting.GetAwaiter().GetResult();
    }

    private Action Hold(IReadOnlyList<ChaosNode> nodes) => Part(nodes, () =>
    {
        Parallel.ForEach(nodes, node => node.Hold());
        return () =>
        {
            foreach (var node in nodes) node.Release();
        };
    });

    /// <summary>Begins a fault that parts nodes from all others, and so also one that is left alone.</summary>
    private Action Part(IReadOnlyList<ChaosNode> nodes, Func<Action> begin)
    {
        var parted = nodes.Count < cluster.Nodes.Count - 1 ? nodes : cluster.Nodes;
        var end = begin();
        var fromNs = journal.NowNs;
        return () =>
        {
            foreach (var node in parted) _absences.Add(new Absence((ushort)node.Number, fromNs, journal.NowNs));
            end();
        };
    }

    /// <summary>The node that leads most partitions.</summary>
    private ChaosNode Primary()
    {
        var leaders = Leaders();
        return cluster.Nodes.MaxBy(node => leaders.Count(leader => leader == node.Number))!;
    }

    /// <summary>What a fault of one node takes away.</summary>
    private string Led(ChaosFault fault) => fault.IsOfOneNode ? $", leads {Leaders().Count(leader => leader == fault.Node)} of {cluster.Partitions}" : "";

    private IReadOnlyList<ushort> Leaders()
    {
        try
        {
            return client.Admin.TopologyAsync().AsTask().GetAwaiter().GetResult().Leaders;
        }
        catch (KvException)
        {
            return [];
        }
    }

    private void Storm(ChaosFault fault, CancellationToken stop)
    {
        var untilNs = journal.NowNs + (fault.DurationMs * NsPerMs);
        for (var i = fault.Node; journal.NowNs < untilNs && !stop.WaitHandle.WaitOne(fault.Amount); i++)
            cluster.Nodes[i % cluster.Nodes.Count].KillAndStart();
    }

    private void Flap(ChaosFault fault, CancellationToken stop)
    {
        var untilNs = journal.NowNs + (fault.DurationMs * NsPerMs);
        while (journal.NowNs < untilNs && !stop.IsCancellationRequested)
        {
            var restore = Cut([.. Both(fault.Node, fault.Other)]);
            stop.WaitHandle.WaitOne(fault.Amount);
            restore();
            stop.WaitHandle.WaitOne(fault.Amount);
        }
    }

    private Action Weather(Func<LinkWeather, LinkWeather> change)
    {
        _weathers.Add(change);
        Forecast();
        return () =>
        {
            _weathers.Remove(change);
            Forecast();
        };

        void Forecast() => cluster.Wire.Links.Weather = _weathers.Aggregate(default(LinkWeather), (weather, next) => next(weather));
    }

    private Action Cut((int From, int To)[] links)
    {
        foreach (var (from, to) in links) cluster.Wire.Links.Cut(from, to);
        return () =>
        {
            foreach (var (from, to) in links) cluster.Wire.Links.Restore(from, to);
        };
    }

    private static IEnumerable<(int From, int To)> Both(int one, int other) => [(one, other), (other, one)];

    private IEnumerable<int> Others(int node) => cluster.Nodes.Select(n => n.Number).Where(n => n != node);
}
