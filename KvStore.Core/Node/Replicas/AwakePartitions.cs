namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The partitions of a shard that a tick visits: those that had an event, until they wait for nothing any more. A busy shard has sixty ticks a second. If
/// each visited all partitions, a write would cost more the more partitions there are.
/// </summary>
internal sealed class AwakePartitions
{
    private readonly List<Partition> _awake = [];

    /// <summary>In the order in which they woke up.</summary>
    public List<Partition>.Enumerator GetEnumerator() => _awake.GetEnumerator();

    public void Wake(Partition partition)
    {
        if (partition.IsAwake) return;
        partition.IsAwake = true;
        _awake.Add(partition);
    }

    /// <summary>The partition is closed.</summary>
    public void Forget(Partition partition) => _awake.Remove(partition);

    /// <summary>Lets those sleep that wait for nothing. One that takes part in this slice may yet begin to wait.</summary>
    public void LetRest() => _awake.RemoveAll(static partition => !(partition.IsAwake = partition.IsDirty || !partition.IsAtRest));
}
