using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Gc;

/// <summary>Evicts idle blocks. Otherwise each failover and each flush would leave some in the cache, until it is full.</summary>
internal sealed class CacheTrimmer(NodeContext context)
{
    private const long IntervalNs = 300 * NodeServices.SecondNs;

    public void Register(NodeServices services) => services.Every(IntervalNs, Trim, delayNs: IntervalNs);

    private void Trim() => context.LongWork.TryPost(default(ClientAddress), 0, context.Storage().EvictIdleBlocks);
}
