using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Watching;

/// <summary>Carries polls over the connections of a client.</summary>
internal sealed class ClientPolls(KvClient client) : IPollTransport
{
    public bool IsClosed => client.IsDisposed;

    public async ValueTask<IReadOnlyList<ushort>> PrimariesAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        if (client.KnownTopology is { Level.Trial: >= FeatureLevel.Coordination } known) return known.Leaders;
        try
        {
            var topology = await client.FetchTopologyAsync(timeout, cancellation).ConfigureAwait(false);
            return topology.Level.Trial >= FeatureLevel.Coordination ? topology.Leaders : throw IPollTransport.NeedsUpgrade();
        }
        catch (KvException failure) when (failure.Code == KvError.Cancelled)
        {
            throw new OperationCanceledException(failure.Message, failure, cancellation);
        }
    }

    public ValueTask<ChangesReply> PollAsync(ChangesRequest poll) => client.PollAsync(poll);
}
