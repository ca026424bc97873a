using KvStore.Core.Primitives;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>
/// Draws fault after fault. Kinds come as cards from a shuffled pack, so that each comes once before any comes twice. The seed decides them;
/// it does not determine how the cluster reacts.
/// </summary>
internal sealed class ChaosPlan(ChaosOptions options, int nodes, Prng random)
{
    private readonly Stack<ChaosCard> _pack = new();

    /// <summary>What comes one after the other. Usually one fault; sometimes two that are on at the same time.</summary>
    public IEnumerable<ChaosFault[]> Faults =>
        options.Sequence is { } sequence ? Enumerable.Range(0, options.Rounds).SelectMany(round => sequence.Round(round, options.Seconds)) : Drawn();

    /// <summary>A run in order injects each of its faults, even if a slow machine takes longer for that.</summary>
    public int MinFaults => options.InOrder ? options.Faults.Count : 0;

    /// <summary>After each fault, the next one waits until all replicas have everything.</summary>
    public bool AwaitsConvergence => options.Sequence is { IsOfSplits: true };

    private IEnumerable<ChaosFault[]> Drawn()
    {
        while (true) yield return options.Faults.Count > 1 && !options.InOrder && random.Chance(1, 6) ? [Draw(), Draw()] : [Draw()];
    }

    /// <summary>Returns the fault-free time before the next fault.</summary>
    public int NextPauseMs() => random.Next(1_000, 4_000);

    private ChaosFault Draw()
    {
        if (_pack.Count == 0) Fill();
        var card = _pack.Pop();
        var fault = DrawOf(card.Kind);
        return card.Amount is { } amount ? fault with { Amount = amount } : fault;
    }

    private ChaosFault DrawOf(ChaosFaultKind kind)
    {
        var node = 1 + random.Next(nodes);
        var other = 1 + ((node + random.Next(nodes - 1)) % nodes);
        var fault = new ChaosFault(kind, random.Next(2_000, 10_000), node, other);
        return kind switch
        {
            ChaosFaultKind.Kill or ChaosFaultKind.KillPrimary => fault with { DurationMs = random.Chance(1, 3) ? random.Next(50, 1_000) : fault.DurationMs },
            ChaosFaultKind.KillTwo or ChaosFaultKind.KillAll or ChaosFaultKind.PowerCut => fault with { DurationMs = random.Next(50, 4_000) },
            ChaosFaultKind.Restart => fault with { DurationMs = 0 },
            ChaosFaultKind.RestartStorm => fault with { DurationMs = random.Next(8_000, 20_000), Amount = random.Next(1_000, 5_000) },
            ChaosFaultKind.Pause or ChaosFaultKind.PausePrimary =>
                fault with { DurationMs = random.Next(6) switch { 0 => 30_000, < 3 => random.Next(100, 1_500), _ => fault.DurationMs } },
            ChaosFaultKind.Flap => fault with { DurationMs = random.Next(8_000, 20_000), Amount = random.Next(300, 2_000) },
            ChaosFaultKind.Loss => fault with { Amount = random.Next(20, 200) },
            ChaosFaultKind.DiskFull or ChaosFaultKind.DiskFullOnAll =>
                fault with
                {
                    Node = random.Chance(2, 3) ? ChaosFault.WhoLeadsMost : node,
                    Amount = random.Chance(1, 2) ? 0 : random.Next(1, 240),
                    DurationMs = random.Next(4_000, 12_000)
                },
            ChaosFaultKind.Isolate or ChaosFaultKind.IsolateFromPeers or ChaosFaultKind.Mute or ChaosFaultKind.Deafen =>
                fault with { Node = random.Chance(2, 3) ? ChaosFault.WhoLeadsMost : node },
            ChaosFaultKind.WallClock => fault with { Amount = (random.Chance(1, 2) ? 1 : -1) * random.Next(1_000, 3_600_000) },
            ChaosFaultKind.SlowDisk => UnhealthyPrimary(random.Chance(1, 2) ? 1_500 : 4_000),
            ChaosFaultKind.HearsLate => UnhealthyPrimary(random.Chance(1, 2) ? 350 : 700),
            ChaosFaultKind.Stutter => UnhealthyPrimary(random.Next(200, 900)),
            _ when fault.IsChange => Change(),
            _ => fault,
        };

        ChaosFault Change() => fault with { DurationMs = 0, Node = random.Chance(1, 3) ? ChaosFault.WhoLeadsMost : node };

        // The fault lasts long enough that a cluster which handles it badly fails repeatedly.
        ChaosFault UnhealthyPrimary(int amount) => fault with { Node = ChaosFault.WhoLeadsMost, DurationMs = random.Next(10_000, 20_000), Amount = amount };
    }

    /// <summary>Shuffles with the Fisher-Yates algorithm.</summary>
    private void Fill()
    {
        var pack = options.Faults.Reverse().ToArray();
        for (var i = pack.Length - 1; i > 0 && !options.InOrder; i--)
        {
            var j = random.Next(i + 1);
            (pack[i], pack[j]) = (pack[j], pack[i]);
        }

        foreach (var card in pack) _pack.Push(card);
    }
}
