using System.Collections.Concurrent;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Waits;

/// <summary>The shared reads of a listener. They run with the node's rights, so this authorizes each wait. Any thread.</summary>
internal sealed class SharedReads : IDisposable
{
    private readonly ConcurrentDictionary<QueryId, SharedRead> _reads = new();

    /// <summary>The number of requests that wait.</summary>
    public int Waits => _reads.Values.Sum(read => read.Waits);

    /// <summary>Returns whether the caller may read the records, and then counts and audits its request.</summary>
    public static bool TryAuthorize(ApiRequest request, QueryId id)
    {
        using var body = new FrameBuffer();
        var type = id.IsKey ? FrameType.Get : FrameType.Scan;
        if (id.IsKey) new SingleGet(id.Prefix, ReadConsistency.Quorum, default).Encode(body);
        else new ScanRequest { Prefix = id.Prefix }.Encode(body);
        if (Authorization.FaultOf(request.Principal, type, body.Written) is not null) return false;
        if (request.Principal.Author is { } client) request.Node.Host.Activity.OnRequest(client, type, body.Written);
        request.Node.Host.Audit.OnRequest(request.Principal, type, body.Written, isRefused: false);
        return true;
    }

    /// <summary>Waits for another ETag, after <see cref="TryAuthorize"/>.</summary>
    /// <returns>The response is null if the ETag is a known one, or if the request must read the value itself.</returns>
    /// <exception cref="KvException">The read or the watch has failed, or the connection ends.</exception>
    public async ValueTask<(string Tag, HttpResponse? Response)> WaitAsync(WaitingRequest wait, ISharedQuery query)
    {
        var connection = wait.Request.Connection;
        SharedRead read;
        do read = _reads.GetOrAdd(query.Id, id => new SharedRead(wait.Request, id, query));
        while (!read.TryAdd(wait));
        using var leaving = connection.Closing.UnsafeRegister(_ => read.Cancel(wait), null);
        var result = await wait.Result;
        connection.RequireRights();
        return result;
    }

    public void Remove(QueryId id) => _reads.TryRemove(id, out _);

    public void Dispose()
    {
        foreach (var read in _reads.Values) read.Close(ApiErrors.Closing());
    }
}
