using System.IO.Hashing;
using KvStore.Core.Node;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// No put without an idempotency id is committed twice: a request that a primary may have taken is not sent again. Looks at what primaries replicate. Each
/// put of a client has a value of its own.
/// </summary>
internal sealed class IdempotencyChecker
{
    /// <summary>The first key and the first value begin within it.</summary>
    private const int EnoughBytes = 200;

    private readonly Dictionary<(PartitionId Partition, ulong Hash), Place> _first = [];
    private readonly List<(PartitionId Partition, Place Earlier, Place Later)> _suspects = [];

    private readonly record struct Place(LogIndex Index, Term Term)
    {
        public override string ToString() => $"{Term}.{Index}";
    }

    /// <summary>A primary sends an entry.</summary>
    public void OnSent(PartitionId partition, LogIndex index, Term term, ReadOnlySpan<byte> payload)
    {
        if (payload.Length <= EntryOperations.Start || EntryHeader.Read(payload) is not { Kind: EntryKind.Write, IsSystem: false, HasId: false }
            || payload[EntryOperations.Start] != (byte)WriteKind.Put) return;
        var operations = payload[EntryHeader.Size..];
        var hash = XxHash3.HashToUInt64(operations[..Math.Min(EnoughBytes, operations.Length)]);
        var place = new Place(index, term);
        if (_first.TryAdd((partition, hash), place) || _first[(partition, hash)] == place) return;
        var suspect = (partition, _first[(partition, hash)], place);
        if (!_suspects.Contains(suspect)) _suspects.Add(suspect);
    }

    /// <summary>Looks whether both places count. Another primary may have cut one of them.</summary>
    public IEnumerable<string> Look(IEnumerable<KvNode> running)
    {
        if (_suspects.Count == 0) yield break;
        var replicas = running.SelectMany(node => node.Replicas).ToLookup(replica => replica.Id);
        foreach (var suspect in _suspects.ToList())
        {
            if (IsCommitted(suspect.Partition, suspect.Earlier) is not { } earlier || IsCommitted(suspect.Partition, suspect.Later) is not { } later) continue;
            _suspects.Remove(suspect);
            if (earlier && later) yield return $"partition {suspect.Partition}: a put was committed at {suspect.Earlier}, and again at {suspect.Later}";
        }

        // Returns null if no running replica knows.
        bool? IsCommitted(PartitionId partition, Place place) =>
            replicas[partition].FirstOrDefault(replica => replica.Raft.Commit >= place.Index && place.Index >= replica.Raft.Log.SnapshotIndex) is { } replica
                ? replica.Raft.Log.TermAt(place.Index) == place.Term
                : null;
    }
}
