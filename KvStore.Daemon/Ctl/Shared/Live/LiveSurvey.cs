using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Shared.Live;

/// <summary>Polls the status of every member. Any member can serve as the entry point, so the view survives the failure of the first node.</summary>
internal sealed class LiveSurvey(CtlContext context) : IAsyncDisposable
{
    private string[] _endpoints = context.Settings.Endpoints;
    private KvClient? _client;

    /// <exception cref="KvException">No node responds.</exception>
    public async Task<ClusterHealth> AskAsync(CancellationToken cancellation)
    {
        _client ??= await context.ConnectAsync(context.ClientOptions with { CoordinatorOnly = true, Endpoints = _endpoints });
        var cluster = await ClusterSurvey.AskAsync(_client, context, cancellation);
        string[] known = [.. context.Settings.Endpoints.Union(cluster.Members.Select(member => member.Member.Address))];
        if (known.SequenceEqual(_endpoints)) return cluster;
        _endpoints = known;
        await DisposeAsync();
        return cluster;
    }

    public async ValueTask DisposeAsync()
    {
        if (_client is { } client) await client.DisposeAsync();
        _client = null;
    }
}
