using KvStore.Core.Primitives;

namespace KvStore.Core.Ring;

/// <summary>
/// Gives every item a fixed number of nodes, so that each node's load stays between its minimum and its cap, with as few changes as possible.
/// Consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, 2016) decides which node comes first. If this gets stuck, a shortest
/// augmenting path (Ford and Fulkerson, 1956) finds an exchange that helps. So all bounds that can be met are met.
/// </summary>
internal abstract class BoundedAssignment
{
    protected const int Vacant = -1;

    private readonly int _slotsPerItem;
    private readonly int[] _slots;
    private readonly int[] _loads;
    private readonly int[] _minimums;
    private readonly int[] _caps;
    private readonly FairShare[] _shares;

    protected BoundedAssignment(int itemCount, int slotsPerItem, FairShare[] shares, int tolerancePercent)
    {
        ItemCount = itemCount;
        _slotsPerItem = slotsPerItem;
        _slots = new int[itemCount * slotsPerItem];
        Array.Fill(_slots, Vacant);
        _loads = new int[shares.Length];
        _shares = shares;
        _minimums = Array.ConvertAll(shares, share => share.Floor(tolerancePercent));
        _caps = Array.ConvertAll(shares, share => share.Cap(tolerancePercent));
    }

    protected int ItemCount { get; }

    /// <summary>The nodes that an item has. <see cref="Vacant"/> marks free slots.</summary>
    public ReadOnlySpan<int> NodesOf(int item) => _slots.AsSpan(item * _slotsPerItem, _slotsPerItem);

    /// <summary>Whether an item may have a node if it loses another one (<see cref="Vacant"/>: if it loses none).</summary>
    protected abstract bool Fits(int item, int node, int leaving);

    /// <summary>The nodes that an item may have, the preferred ones first.</summary>
    protected abstract ReadOnlySpan<int> Preferences(int item);

    /// <summary>The rank of a node in the preferences of an item.</summary>
    protected abstract int RankOf(int item, int node);

    protected void Put(int item, int slot, int node)
    {
        ref var place = ref _slots[(item * _slotsPerItem) + slot];
        if (place != Vacant) _loads[place]--;
        if (node != Vacant) _loads[node]++;
        place = node;
    }

    /// <summary>Fills free slots, then raises nodes to their minimum, and then relieves those above their cap.</summary>
    /// <returns>False if no assignment meets the bounds.</returns>
    public bool TryBalance()
    {
        for (var item = 0; item < ItemCount; item++)
        {
            for (var slot = 0; slot < _slotsPerItem; slot++)
            {
                if (NodesOf(item)[slot] == Vacant && !TryFill(item, slot)) return false;
            }
        }

        for (var node = 0; node < _loads.Length; node++)
        {
            while (IsBelowMinimum(node))
                if (!TryRaise(node)) return false;
        }

        for (var node = 0; node < _loads.Length; node++)
        {
            while (_loads[node] > _caps[node])
                if (!TryPassOn(node, Vacant, int.MaxValue)) return false;
        }

        return true;
    }

    protected bool IsBelowMinimum(int node) => _loads[node] < _minimums[node];

    /// <summary>Orders nodes by their load over their share, the lowest first.</summary>
    protected IEnumerable<int> Neediest(IEnumerable<int> nodes) => nodes.OrderBy(node => _loads[node] / _shares[node].Value);

    /// <summary>Moves an item to another node, if that breaks no bound and no rule.</summary>
    protected bool TryTransfer(int item, int giver, int taker)
    {
        if (_loads[giver] <= _minimums[giver] || _loads[taker] >= _caps[taker] || !Fits(item, taker, giver)) return false;
        Put(item, NodesOf(item).IndexOf(giver), taker);
        return true;
    }

    private bool TryFill(int item, int slot)
    {
        var node = FirstFitting(item, _minimums);
        if (node == Vacant) node = FirstFitting(item, _caps);
        if (node == Vacant) node = FreeSlot(item);
        Put(item, slot, node);
        return node != Vacant;
    }

    /// <summary>
    /// Every suitable node is full, so one of them must first give away an item. The path must be the shortest from any of them. A longer one could
    /// pass through this very item, and leave it with a node that excludes the new one.
    /// </summary>
    private int FreeSlot(int item)
    {
        for (var longestPath = 1; longestPath <= _loads.Length; longestPath++)
        {
            foreach (var full in Preferences(item))
            {
                if (Fits(item, full, Vacant) && TryPassOn(full, Vacant, longestPath)) return full;
            }
        }

        return Vacant;
    }

    private int FirstFitting(int item, int[] limits)
    {
        foreach (var node in Preferences(item))
        {
            if (_loads[node] < limits[node] && Fits(item, node, Vacant)) return node;
        }

        return Vacant;
    }

    /// <summary>Takes one item from the node that can best spare one. Direct transfers come first, because they move only one item.</summary>
    private bool TryRaise(int node)
    {
        var donors = Enumerable.Range(0, _loads.Length).Where(donor => _loads[donor] > _minimums[donor]).ToArray();
        Array.Sort(donors, ByNeedToGive);
        foreach (var longestPath in (ReadOnlySpan<int>)[1, int.MaxValue])
        {
            foreach (var donor in donors)
            {
                if (TryPassOn(donor, node, longestPath)) return true;
            }
        }

        return false;
    }

    private int ByNeedToGive(int a, int b)
    {
        var byExcess = (_loads[b] > _caps[b]).CompareTo(_loads[a] > _caps[a]);
        if (byExcess != 0) return byExcess;
        var byUse = FairShare.CompareUse(_loads[b], _shares[b], _loads[a], _shares[a]);
        return byUse != 0 ? byUse : a.CompareTo(b);
    }

    /// <summary>
    /// Moves one item from <paramref name="from"/> to <paramref name="to"/> (<see cref="Vacant"/>: to any node below its cap), through other nodes if
    /// necessary. On a shortest path, earlier exchanges never make later ones impossible.
    /// </summary>
    private bool TryPassOn(int from, int to, int longestPath)
    {
        var steps = new Step[_loads.Length];
        Array.Fill(steps, new Step(Vacant, Vacant, int.MaxValue, int.MaxValue));
        steps[from] = steps[from] with { Depth = 0 };
        var queue = new Queue<int>([from]);
        while (queue.TryDequeue(out var giver))
        {
            if (steps[giver].Depth >= longestPath) return false;
            ExpandFrom(giver, steps, queue);
            var end = to == Vacant ? LeastUsedBelowCap(steps, steps[giver].Depth + 1) : steps[to].Giver == Vacant ? Vacant : to;
            if (end == Vacant) continue;
            Exchange(from, end, steps);
            return true;
        }

        return false;
    }

    private void ExpandFrom(int giver, Step[] steps, Queue<int> queue)
    {
        var depth = steps[giver].Depth + 1;
        for (var item = 0; item < ItemCount; item++)
        {
            if (!NodesOf(item).Contains(giver)) continue;
            foreach (var taker in Preferences(item))
            {
                if (steps[taker].Depth < depth || (steps[taker].Depth == depth && steps[taker].Giver != giver)) continue;
                if (!Fits(item, taker, giver) || RankOf(item, taker) >= steps[taker].Rank) continue;
                if (steps[taker].Giver == Vacant) queue.Enqueue(taker);
                steps[taker] = new Step(giver, item, RankOf(item, taker), depth);
            }
        }
    }

    private int LeastUsedBelowCap(Step[] steps, int depth)
    {
        var best = Vacant;
        for (var node = 0; node < steps.Length; node++)
        {
            if (steps[node].Depth != depth || _loads[node] >= _caps[node]) continue;
            if (best == Vacant || FairShare.CompareUse(_loads[node], _shares[node], _loads[best], _shares[best]) < 0) best = node;
        }

        return best;
    }

    private void Exchange(int from, int end, Step[] steps)
    {
        for (var taker = end; taker != from; taker = steps[taker].Giver)
        {
            var (giver, item, _, _) = steps[taker];
            Invariant.Check(Fits(item, taker, giver));
            Put(item, NodesOf(item).IndexOf(giver), taker);
        }
    }

    /// <summary>How the search reached a node: which node gives it which item, the rank of the node for this item, and the number of transfers.</summary>
    private readonly record struct Step(int Giver, int Item, int Rank, int Depth);
}
