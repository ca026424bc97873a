using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client.Watching;

/// <summary>Carries polls over the connections of a client, to one cluster.</summary>
internal sealed class ClientPolls(KvClient client, TopologyReply topology) : IPollTransport
{
    public bool IsClosed => client.IsDisposed;

    public ValueTask<IReadOnlyList<ushort>> PrimariesAsync(TimeSpan timeout, CancellationToken cancellation) =>
        new(topology.Leaders);

    public async ValueTask<ChangesReply> PollAsync(ChangesRequest poll)
    {
        var reply = await client.PollAsync(poll).ConfigureAwait(false);
        return reply.ClusterId == 0 || reply.ClusterId == topology.ClusterId
            ? reply
            : throw new KvException(KvError.WrongCluster, "a node of another cluster answers");
    }
}
