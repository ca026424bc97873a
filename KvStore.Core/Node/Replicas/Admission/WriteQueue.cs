using System.Runtime.InteropServices;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas.Admission;

/// <summary>
/// The writes that wait in front of a shard's log. Each client gets an equal share of the bytes, by self-clocked fair
/// queueing (Golestani, 1994), so a small write overtakes the large ones of others. Only the shard uses this.
/// </summary>
/// <remarks>
/// A client's writes to one partition form a <i>sequence</i>, which keeps its order. It includes the client's
/// deletions, which must not overtake a put of their key. A blocked sequence holds up no other.
/// </remarks>
internal sealed class WriteQueue
{
    private readonly Dictionary<WriteFlow, Client> _clients = [];
    private readonly Dictionary<WriteFlow, long> _costs = [];

    /// <summary>The clients with a ready sequence, by the virtual time at which their next write would end.</summary>
    private readonly PriorityQueue<Client, (long Finish, long Number)> _turns = new();
    private long _virtualTime;
    private long _number;

    public bool IsEmpty => _clients.Count == 0;

    /// <summary>Whether a sequence waits that is not blocked.</summary>
    public bool HasReady => _turns.Count > 0;

    public long Cost { get; private set; }

    /// <summary>The number of flows that have a waiting write.</summary>
    public int Flows => _costs.Count;

    /// <summary>The write whose turn it is, if <see cref="HasReady"/>.</summary>
    public QueuedWrite Next => _turns.Peek().Ready.Peek().Peek();

    public long CostOf(WriteFlow? flow) => _costs.GetValueOrDefault(flow.GetValueOrDefault());

    /// <summary>Whether earlier writes of its sequence wait.</summary>
    public bool HasEarlier(in QueuedWrite write) =>
        !IsEmpty && _clients.TryGetValue(KeyOf(write), out var client) && client.Sequences.ContainsKey(write.Partition);

    public void Add(in QueuedWrite write)
    {
        Count(write, 1);
        var client = CollectionsMarshal.GetValueRefOrAddDefault(_clients, KeyOf(write), out _) ??= new(_virtualTime);
        var sequence = CollectionsMarshal.GetValueRefOrAddDefault(client.Sequences, write.Partition, out _) ??= new();
        sequence.Enqueue(write);
        if (sequence.Count > 1) return;
        MakeReady(client, sequence);
        if (client.Ready.Count == 1) Schedule(client);
    }

    /// <summary>Removes <see cref="Next"/>.</summary>
    public void Take()
    {
        var client = _turns.Dequeue();
        var sequence = client.Ready.Dequeue();
        var write = sequence.Dequeue();
        Count(write, -1);
        client.Start = _virtualTime = Math.Max(_virtualTime, client.Start + write.Cost);
        if (sequence.Count > 0) MakeReady(client, sequence);
        else client.Sequences.Remove(write.Partition);
        if (client.Sequences.Count == 0) _clients.Remove(KeyOf(write));
        Schedule(client);
    }

    /// <summary>Skips the sequence of <see cref="Next"/> until <see cref="Unblock"/>.</summary>
    public void Block()
    {
        var client = _turns.Dequeue();
        client.Ready.Dequeue();
        Schedule(client);
    }

    public void Unblock()
    {
        _turns.Clear();
        foreach (var client in _clients.Values)
        {
            client.Ready.Clear();
            foreach (var sequence in client.Sequences.Values) MakeReady(client, sequence);
            Schedule(client);
        }
    }

    /// <summary>Removes the writes for which the function returns true, and unblocks all sequences.</summary>
    public void RemoveAll(Func<QueuedWrite, bool> tryEnd)
    {
        foreach (var (key, client) in _clients)
        {
            foreach (var (partition, sequence) in client.Sequences)
            {
                for (var left = sequence.Count; left > 0; left--)
                {
                    var write = sequence.Dequeue();
                    if (tryEnd(write)) Count(write, -1);
                    else sequence.Enqueue(write);
                }

                if (sequence.Count == 0) client.Sequences.Remove(partition);
            }

            if (client.Sequences.Count == 0) _clients.Remove(key);
        }

        Unblock();
    }

    private static WriteFlow KeyOf(in QueuedWrite write) =>
        write.Flow is { } flow ? flow with { TakesSpace = true } : default;

    private void Count(in QueuedWrite write, int sign)
    {
        var flow = write.Flow.GetValueOrDefault();
        Cost += sign * write.Cost;
        ref var own = ref CollectionsMarshal.GetValueRefOrAddDefault(_costs, flow, out _);
        own += sign * write.Cost;
        if (own == 0) _costs.Remove(flow);
    }

    private void MakeReady(Client client, Queue<QueuedWrite> sequence) =>
        client.Ready.Enqueue(sequence, (sequence.Peek().QueuedNs, _number++));

    private void Schedule(Client client)
    {
        if (!client.Ready.TryPeek(out var sequence, out _)) return;
        var next = sequence.Peek();
        _turns.Enqueue(client, (next.Flow is null ? 0 : client.Start + next.Cost, _number++));
    }

    private sealed class Client(long start)
    {
        /// <summary>The virtual time at which its next write begins.</summary>
        public long Start { get; set; } = start;

        public Dictionary<PartitionId, Queue<QueuedWrite>> Sequences { get; } = [];

        /// <summary>The sequences that are not blocked, the oldest first.</summary>
        public PriorityQueue<Queue<QueuedWrite>, (long QueuedNs, long Number)> Ready { get; } = new();
    }
}
