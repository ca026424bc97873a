using KvStore.Bench.Load;

namespace KvStore.Bench.Http;

/// <summary>Load on the HTTP API of one node. Each operation in flight has a connection of its own, which opens at its first use.</summary>
internal sealed class KvdHttpTarget(string address) : ILoadTarget
{
    private readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(10) };

    public bool Supports(LoadOperation operation) => true;

    public Task ConnectAsync(int clients, CancellationToken cancellation) => Task.CompletedTask;

    public ValueTask RunOnceAsync(int client, LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        new(HttpCall.OfKvd(operation, key, value).SendAsync(_http, address));

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return ValueTask.CompletedTask;
    }
}
