using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Checkers;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>What one client records of its answers, for the checkers and for its own next requests.</summary>
internal sealed class ClientNotes(SimCluster cluster, SeenHistory history, int number)
{
    private readonly Dictionary<string, WireRevision> _known = [];

    public int Number => number;

    /// <summary>Is called with each read's result when it arrives.</summary>
    public Action<ObservedRead>? Shown { get; init; }

    /// <summary>Is called with each write's result when it arrives.</summary>
    public Action<ObservedWrite>? Answered { get; init; }

    public ushort PartitionOf(string key) => cluster.PartitionOf(key).Value;

    /// <summary>The last revision of a key that the client was told; none if it was told of none.</summary>
    public WireRevision Known(string key) => _known.GetValueOrDefault(key);

    public void Add(ObservedRead read)
    {
        if (!read.IsScan && !read.Revision.IsNone) _known[read.Key] = read.Revision;
        history.Reads.Add(read);
        Shown?.Invoke(read);
    }

    public void Add(ObservedWrite write)
    {
        if ((write.Outcome == Outcome.Applied || write.Error == KvError.ConditionFailed) && !write.Revision.IsNone) _known[write.Key] = write.Revision;
        history.Writes.Add(write);
        Answered?.Invoke(write);
    }

    public void Add(ObservedPage page) => history.Pages.Add(page);

    public void AddReadError(ClientCall call, KvError code, Outcome outcome, string message) => history.ReadErrors.Add(new ObservedReadError(
        $"client {number}: {call.Type} at n{call.Node} {Checkers.Shown.Span(call.InvokedNs, cluster.World.NowNs)}, {call.TimeoutMs} ms: "
            + $"{code.Name()} {message}", code, outcome, call.InvokedNs, call.TimeoutMs));

    public void CountGetOfMany() => history.GetsOfMany++;

    public void CountToldLater() => history.ToldLater++;

    /// <summary>The cluster's time, according to the clock of a node. 0 if none runs.</summary>
    public ulong ClusterTimeMs => cluster.Running.FirstOrDefault()?.Coordinator.ThisNode.TimeMs ?? 0;
}
