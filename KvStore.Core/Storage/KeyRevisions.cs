namespace KvStore.Core.Storage;

/// <summary>What a record has in addition if its key has a history. Other records have the default value.</summary>
/// <param name="Create">The etcd revision that created the key.</param>
/// <param name="Mod">The etcd revision of this write.</param>
/// <param name="Version">The number of writes since the key was created.</param>
internal readonly record struct KeyRevisions(long Create, long Mod, long Version)
{
    public bool IsNone => Mod == 0;
}
