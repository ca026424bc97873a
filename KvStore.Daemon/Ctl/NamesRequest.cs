using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl;

/// <summary>
/// Fetches the node names on the same connection as the main request and in parallel, so that they cost no extra round trip. The names are optional: without a
/// timely reply, the output uses node IDs.
/// </summary>
internal sealed class NamesRequest : IDisposable
{
    /// <summary>How long to wait for the names once the request itself is answered.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _giveUp = new();
    private readonly Task<NodeNames> _names;

    public NamesRequest(KvClient client) => _names = AskAsync(client, _giveUp.Token);

    public async Task<NodeNames> GetAsync()
    {
        if (!_names.IsCompleted) _giveUp.CancelAfter(s_timeout);
        return await _names;
    }

    public void Dispose() => _giveUp.Dispose();

    private static async Task<NodeNames> AskAsync(KvClient client, CancellationToken cancellation)
    {
        try
        {
            return new NodeNames(await client.Admin.TopologyAsync(cancellation: cancellation));
        }
        catch (KvException)
        {
            return NodeNames.Numbers;
        }
    }
}
