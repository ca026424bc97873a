namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The partitions that a tick of their shard visits. An event wakes a partition, and it stays awake while it waits for something. A busy shard has sixty
/// ticks a second, which is too often to visit thousands of partitions.
/// </summary>
internal sealed class ActiveReplicas
{
    private readonly List<Replica> _awake = [];

    /// <summary>In the order in which they woke up.</summary>
    public List<Replica>.Enumerator GetEnumerator() => _awake.GetEnumerator();

    public void Wake(Replica partition)
    {
        if (partition.IsAwake) return;
        partition.IsAwake = true;
        _awake.Add(partition);
    }

    /// <summary>The partition is closed.</summary>
    public void Forget(Replica partition) => _awake.Remove(partition);

    /// <summary>Partitions that wait for nothing go to sleep. A dirty one stays awake, because the end of the slice may give it a deadline.</summary>
    public void LetRest()
    {
        foreach (var partition in _awake) partition.IsAwake = partition.IsDirty || !partition.IsAtRest;
        _awake.RemoveAll(static partition => !partition.IsAwake);
    }
}
