using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Chaos.Load;

/// <summary>What all clients of a run have seen, in the form that the checkers of the simulation judge. Thread-safe.</summary>
/// <param name="partitions">The cluster's number of partitions.</param>
internal sealed class ChaosHistory(int partitions)
{
    private readonly SeenHistory _seen = new();
    private readonly List<FailedRequest> _failures = [];

    public int Operations
    {
        get
        {
            lock (_seen) return _seen.Writes.Count + _seen.Reads.Count;
        }
    }

    /// <summary>All keys that any client tried to write.</summary>
    public IReadOnlyCollection<string> Keys
    {
        get
        {
            lock (_seen) return _seen.Writes.Select(w => w.Key).ToHashSet();
        }
    }

    public void Add(ObservedWrite write)
    {
        lock (_seen) _seen.Writes.Add(write);
    }

    public void Add(ObservedRead read)
    {
        lock (_seen) _seen.Reads.Add(read);
    }

    public void AddReadError(string read, KvError error, Outcome outcome)
    {
        lock (_seen) _seen.ReadErrors.Add(new ObservedReadError($"{read}: {error.Name()}", error, outcome));
    }

    /// <summary>Requests that had all the time that they needed, and failed all the same.</summary>
    public IReadOnlyList<FailedRequest> Failures
    {
        get
        {
            lock (_seen) return [.. _failures];
        }
    }

    public void Add(FailedRequest failure)
    {
        lock (_seen) _failures.Add(failure);
    }

    /// <summary>Returns the history. Call it after all clients have stopped.</summary>
    /// <param name="replicas">What they hold in the end.</param>
    /// <param name="survivors">See <see cref="ObservedHistory.Survivors"/>.</param>
    /// <param name="absences">See <see cref="ObservedHistory.Absences"/>.</param>
    /// <param name="dropsDead">See <see cref="ObservedHistory.DropsDead"/>.</param>
    public ObservedHistory With(IReadOnlyList<ReplicaContent> replicas, IEnumerable<ushort> survivors, IReadOnlyList<Absence> absences, bool dropsDead) =>
        _seen.With(replicas, clockErrorMs: null, starts: [], survivors: survivors, absences: absences, dropsDead: dropsDead);

    public ushort PartitionOf(string key) => KeyPartition.Of(System.Text.Encoding.UTF8.GetBytes(key), partitions);

    /// <summary>A get as its client saw it answered.</summary>
    public ObservedRead Answered(int client, string key, ReadConsistency consistency, in ReadResult result, long invokedNs, long nowNs) => new()
    {
        Client = client,
        Key = key,
        Partition = PartitionOf(key),
        Consistency = consistency,
        Achieved = result.Achieved,
        InvokedNs = invokedNs,
        CompletedNs = nowNs,
        Value = result.Found ? TaggedValue.WordOf(result.Value.Span) : null,
        Revision = result.Revision,
        StalenessMs = result.StalenessMs,
        ServedBy = result.ServedBy,
    };

    /// <summary>A write as its client saw it end.</summary>
    public static ObservedWrite Ended(ObservedWrite write, in WriteResult result, long nowNs) => write with
    {
        CompletedNs = nowNs,
        Outcome = result.Outcome,
        Error = result.Error,
        Revision = result.Revision,
        Existed = result.Existed,
        Achieved = result.Achieved,
        Primary = result.Primary,
        AckedBy = result.AckedBy.ToArray(),
    };

    public static ObservedWrite Ended(ObservedWrite write, KvException failure, long nowNs) => write with
    {
        CompletedNs = nowNs,
        Outcome = failure.Outcome,
        Error = failure.Code,
        Revision = failure.CurrentRevision ?? WireRevision.None,
    };
}

/// <summary>A request of a steady client that failed.</summary>
internal readonly record struct FailedRequest(string Text, long InvokedNs, long CompletedNs);
