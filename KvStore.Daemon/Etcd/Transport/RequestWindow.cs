using KvStore.Daemon.Listeners.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>
/// Keeps the rest of a large request in its client, until the connection has room for it. The limit of streams cannot
/// do that, because the size of a call is known only when it is open. The node still reads all that arrives.
/// </summary>
internal sealed class RequestWindow(HttpExchange http) : IDisposable
{
    /// <summary>A smaller request fits into the first window, even with padding.</summary>
    private const int LargeBytes = Http2Transport.FirstWindowBytes - (4 << 10);

    /// <summary>Null with HTTP/1.1, and once the window is open.</summary>
    private Http2Transport? _transport = http.Connection.Http2;
    private readonly int _stream = http.IsHttp2 ? http.Feature<IHttp2StreamIdFeature>().StreamId : 0;
    private CancellationTokenSource? _end;

    public void Open() => Interlocked.Exchange(ref _transport, null)?.OpenWindow(_stream);

    public void OnMessage(long bytes)
    {
        if (bytes > LargeBytes && _transport is not null && _end is null)
            _ = OpenInTurnAsync((int)bytes, (_end = new()).Token);
    }

    /// <summary>The rest of a failed call's request takes no memory.</summary>
    public void OnSkipped(long bytes)
    {
        if (bytes > LargeBytes || _end is not null) Open();
    }

    public void Dispose()
    {
        _end?.Cancel();
        _end?.Dispose();
    }

    private async Task OpenInTurnAsync(int bytes, CancellationToken end)
    {
        var turn = await http.Feature<EtcdConnection>().Uploads.AcquireAsync(bytes, end);
        Open();
        end.Register(turn.Dispose);
    }
}
