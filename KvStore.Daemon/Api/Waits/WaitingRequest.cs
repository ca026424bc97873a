using KvStore.Core.Io;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Waits;

/// <summary>A wait with its request. The request resumes on its own event loop, so a slow client delays no other.</summary>
internal sealed class WaitingRequest(ApiRequest request, long waitMs)
    : Wait(request.KnownTags, request.Node.NowMs, waitMs, (long)request.Calls.Timeout.TotalMilliseconds), IWorkItem
{
    private readonly TaskCompletionSource<(string, HttpResponse?)> _completion = new();
    private (string, HttpResponse?) _result;
    private Exception? _failure;

    public ApiRequest Request => request;

    public Task<(string Tag, HttpResponse? Response)> Result => _completion.Task;

    public void Answer(string tag, HttpResponse? response)
    {
        _result = (tag, response);
        request.Connection.Loop.Post(this);
    }

    public void Fail(Exception failure)
    {
        // An exception collects its stack trace, so threads must not throw the same one.
        _failure = failure is not KvException shared ? new InvalidOperationException("a shared read failed", failure)
            : new KvException(shared.Code, shared.Message)
            {
                Advice = shared.Advice,
                Retryable = shared.Retryable,
                Missing = shared.Missing,
            };
        if (failure is KvException { Code: not KvError.ShuttingDown and var code })
            request.Node.Host.Activity.OnError(request.Principal.Author, code);
        request.Connection.Loop.Post(this);
    }

    void IWorkItem.Execute()
    {
        if (_failure is null) _completion.SetResult(_result);
        else _completion.SetException(_failure);
    }
}
