using System.Collections.Immutable;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>Draws the faults of a run: a list of values, so that one can be left out to see whether it matters.</summary>
internal static class FaultPlan
{
    private static readonly int[] SayWhat = [0, (int)RaftMessageType.Vote, (int)RaftMessageType.VoteReply, (int)RaftMessageType.AppendReply];

    /// <summary>The kinds that it draws from.</summary>
    public static FaultKind[] Kinds { get; } = [.. Enum.GetValues<FaultKind>().Where(kind => kind < FaultKind.Skip)];

    /// <param name="random">A separate stream, so that the clients' plan stays the same whatever faults there are.</param>
    /// <param name="nodes">How many there are.</param>
    /// <param name="durationMs">The duration of the run.</param>
    public static ImmutableArray<Fault> Draw(Prng random, int nodes, int durationMs)
    {
        var kinds = DrawKinds(random, nodes);
        var faults = ImmutableArray.CreateBuilder<Fault>();
        if (kinds.Count == 0) return [];
        var gapMs = random.Next(500, 8_000);
        var rotten = 1 + random.Next(nodes);
        var isChanging = kinds.Contains(FaultKind.ChangeMembers);

        // Of three clocks two wrong ones outvote the right one.
        var oneClock = nodes == 3 || isChanging ? rotten : (int?)null;
        if (isChanging) nodes += 2;
        for (var atMs = random.Next(gapMs); atMs < durationMs; atMs += random.Next(50, 2 * gapMs))
            faults.Add(DrawOne(random, kinds[random.Next(kinds.Count)], atMs, nodes, rotten, oneClock));
        return faults.ToImmutable();
    }

    private static List<FaultKind> DrawKinds(Prng random, int nodes)
    {
        // With three nodes, every partition stays on all of them.
        var change = nodes > 3 && random.Chance(1, 2) ? FaultKind.Move : FaultKind.ChangeMembers;

        // With only operator actions, nothing may be lost and no client may notice.
        if (random.Chance(1, 12)) return [change];
        var kinds = Kinds.Where(kind => kind is not (FaultKind.Move or FaultKind.ChangeMembers) && random.Chance(1, 5)).ToList();
        if (random.Chance(1, 2)) kinds.Add(change);
        else kinds.Remove(FaultKind.PowerCutInMove);
        if (kinds.Count == 0 && random.Chance(9, 10)) kinds.Add(Kinds[random.Next((int)FaultKind.Move)]);

        // One disk that is given up and one that rots may be the last two that have something. And a Move is not written to the topology record.
        if (kinds.Contains(FaultKind.Move) || kinds.Any(kind => kind is FaultKind.BitRot or FaultKind.LogRot or FaultKind.ManifestRot))
            kinds.Remove(FaultKind.BeginRejoin);
        return kinds;
    }

    private static Fault DrawOne(Prng random, FaultKind kind, int atMs, int nodes, int rotten, int? oneClock)
    {
        var node = 1 + random.Next(nodes);
        var other = 1 + ((node + random.Next(nodes - 1)) % nodes);
        var durationMs = random.Chance(1, 4) ? random.Next(3_000, 15_000) : random.Next(20, 3_000);
        var fault = new Fault(atMs, durationMs, kind, node);
        return kind switch
        {
            FaultKind.PowerCutInCall => fault with { Amount = random.Next(1, 200) },
            FaultKind.PowerCutInStart => fault with { Amount = random.Next(1, 120) },
            FaultKind.PowerCutWhenSaid => fault with { Amount = SayWhat[random.Next(SayWhat.Length)] },
            FaultKind.WallClock =>
                fault with { Node = oneClock ?? node, Amount = (random.Chance(1, 2) ? 1 : -1) * random.Next(1, random.Chance(1, 3) ? 2_000 : 3_600_000) },
            FaultKind.Drift => fault with { Amount = random.Next(2_000) - 1_000 },
            FaultKind.Cut or FaultKind.OneWay => fault with { Other = other },
            FaultKind.Flap => fault with { Other = other, DurationMs = random.Next(2_000, 20_000), Amount = random.Next(200, 2_000) },
            FaultKind.Loss => fault with { Amount = random.Next(5, 100) },
            FaultKind.Split => fault with { Amount = random.Next(1, 1 << (nodes - 1)) << 1 },
            FaultKind.Repeat => fault with { Amount = random.Next(2, 50) },
            FaultKind.SlowLink => fault with { Amount = random.Next(5, 400) },
            FaultKind.SlowLane => fault with { Other = random.Next(1, 4), Amount = random.Next(5, 2_000) },
            FaultKind.Narrow => fault with { Amount = random.Next(8, 500) },
            FaultKind.KillStorm => fault with { DurationMs = random.Next(2_000, 20_000), Amount = random.Next(200, 4_000) },
            FaultKind.Leave => fault with { Amount = random.Next(1, 1_000) },
            FaultKind.SlowDisk => fault with { Amount = random.Next(2, 600) },
            FaultKind.SlowSync => fault with { Amount = random.Next(100, 4_000) },

            // After half a second, the node hands over its primaries.
            FaultKind.HungWal => fault with { DurationMs = random.Next(20, 1_000), Amount = durationMs },
            FaultKind.FullDisk => fault with { Amount = random.Chance(1, 2) ? random.Next(4_000) : random.Next(200_000) },
            FaultKind.WriteError => fault with { Amount = random.Next(1, 200) },
            FaultKind.SyncError => fault with { Amount = random.Next(1, 100) },
            FaultKind.ReadError => fault with { Amount = random.Next(1, 50) },

            FaultKind.Move or FaultKind.BeginRejoin =>
                fault with { DurationMs = kind == FaultKind.Move ? 0 : fault.DurationMs, Amount = random.Next(int.MaxValue) },
            FaultKind.ChangeMembers => fault with { Node = rotten, DurationMs = 0, Other = 1 + random.Next(5), Amount = random.Next(int.MaxValue) },
            FaultKind.PowerCutInMove => fault with { Node = rotten, Other = 1 + random.Next(4), Amount = random.Next(int.MaxValue) },

            // What one replica loses the others have; with more than one rotten disk something may be lost for good.
            FaultKind.BitRot or FaultKind.LogRot or FaultKind.ManifestRot => fault with { Node = rotten, Amount = random.Next(int.MaxValue) },
            _ => fault,
        };
    }
}
