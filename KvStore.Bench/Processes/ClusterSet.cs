namespace KvStore.Bench.Processes;

/// <summary>Clusters that run at the same time, and are disposed together.</summary>
internal sealed class ClusterSet : List<ServerCluster>, IAsyncDisposable
{
    public async ValueTask DisposeAsync()
    {
        foreach (ServerCluster cluster in this)
            await cluster.DisposeAsync();
    }
}
