using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Leases.Replicas;

/// <summary>
/// The keys of one replica that are locks, or may become locks by an entry that is not applied yet. Only their writes
/// need the <see cref="LockGuard"/>, so that all others read no record. Only the shard uses this.
/// </summary>
internal sealed class KnownLocks
{
    private readonly Dictionary<ReadOnlyMemory<byte>, int> _counts = new(KeyComparer.Instance);
    private readonly Queue<(LogIndex Index, byte[] Key)> _attempts = new();

    /// <param name="count">1 for a lock that has begun, and -1 for one that has ended.</param>
    public void Add(byte[] key, int count)
    {
        if ((_counts[key] = _counts.GetValueOrDefault(key) + count) == 0) _counts.Remove(key);
    }

    /// <summary>Notes the locks that an entry tries to acquire.</summary>
    public void OnLogged(LogIndex index, ReadOnlySpan<byte> payload)
    {
        var operations = EntryOperations.Of(payload);
        foreach (var grant in operations)
        {
            if (grant.Kind != WriteKind.Grant) continue;
            foreach (var put in operations)
            {
                if (put is not { Kind: WriteKind.Put, ConditionKind: ConditionKind.IfAbsent }) continue;
                if (!put.Key.SequenceEqual(grant.Key)) continue;
                var key = put.Key.ToArray();
                _attempts.Enqueue((index, key));
                Add(key, 1);
            }

            return;
        }
    }

    /// <summary>Forgets the attempts that are decided. Those that have succeeded are locks by now.</summary>
    public void Forget(LogIndex applied)
    {
        while (_attempts.TryPeek(out var attempt) && attempt.Index <= applied) Add(_attempts.Dequeue().Key, -1);
    }

    /// <summary>Returns the position of the first operation that changes one of these keys, or null.</summary>
    public int? FirstChangeIn(PendingWrite write)
    {
        if (_counts.Count == 0) return null;
        var (keys, position) = (_counts.GetAlternateLookup<ReadOnlySpan<byte>>(), 0);
        foreach (var operation in EntryOperations.Of(write.Payload))
        {
            if (LockGuard.ChangesRecord(operation) && keys.ContainsKey(operation.Key)) return position;
            position++;
        }

        return null;
    }
}
