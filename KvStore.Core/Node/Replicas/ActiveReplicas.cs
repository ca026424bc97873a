namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The replicas that a tick of their shard visits. An event wakes a replica, and it stays awake while it waits for something. Ticks and deadlines come too
/// often to visit thousands of replicas.
/// </summary>
internal sealed class ActiveReplicas
{
    private readonly List<Replica> _awake = [];

    /// <summary>Enumerates the replicas in the order in which they woke up.</summary>
    public List<Replica>.Enumerator GetEnumerator() => _awake.GetEnumerator();

    public void Wake(Replica replica)
    {
        if (replica.IsAwake) return;
        replica.IsAwake = true;
        _awake.Add(replica);
    }

    /// <summary>Removes a replica that was closed.</summary>
    public void Forget(Replica replica) => _awake.Remove(replica);

    /// <summary>Replicas that wait for nothing go to sleep. A dirty one stays awake, because the end of the slice may give it a deadline.</summary>
    public void DropIdle()
    {
        foreach (var replica in _awake) replica.IsAwake = replica.IsDirty || !replica.IsAtRest;
        _awake.RemoveAll(static replica => !replica.IsAwake);
    }
}
