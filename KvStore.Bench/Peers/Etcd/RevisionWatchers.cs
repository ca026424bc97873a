using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd.Wire;

namespace KvStore.Bench.Peers.Etcd;

/// <summary>Watchers of all keys over etcd's protocol, each with its own connection. Each must get every revision of a load once, and in order.</summary>
/// <param name="start">The revision before the load.</param>
/// <param name="total">The puts of the load. Nothing else may write.</param>
internal sealed class RevisionWatchers(long start, int total) : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _watching = [];
    private int _written;

    public int Count => _watching.Count;

    /// <param name="lag">Until the load ends, the watcher reads only while it is at least so many revisions behind.</param>
    public void Add(string url, int lag) => _watching.Add(WatchAsync($"the {(lag > 0 ? "slow " : "")}watcher at {url}", url, lag));

    public void OnWritten() => Interlocked.Increment(ref _written);

    /// <summary>Throws the failure of a watcher, if there has been one.</summary>
    public Task CheckAsync() => _watching.Find(static watcher => watcher.IsFaulted) ?? Task.CompletedTask;

    /// <exception cref="LoadFailedException">A watcher has failed, or has not got the last revision in time.</exception>
    public async Task FinishAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        _stop.CancelAfter(timeout);
        await Task.WhenAll(_watching).WaitAsync(cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_watching).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private async Task WatchAsync(string name, string url, int lag)
    {
        long seen = start;
        using GrpcChannel channel = EtcdTarget.OpenChannel(url, pinned: null);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = new Watch.WatchClient(channel).Watch(cancellationToken: _stop.Token);
        try
        {
            var all = new WatchCreateRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), StartRevision = start + 1 };
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = all }, _stop.Token);
            while (seen < start + total)
            {
                while (lag > 0 && Volatile.Read(ref _written) is var written && written < total && start + written - seen < lag)
                    await Task.Delay(Pause, _stop.Token);
                if (!await call.ResponseStream.MoveNext(_stop.Token) || call.ResponseStream.Current.Canceled)
                    throw new LoadFailedException($"{name} was ended after revision {seen}: {call.ResponseStream.Current}");
                foreach (long revision in call.ResponseStream.Current.Events.Select(static change => change.Kv.ModRevision))
                    seen = revision == seen + 1 ? revision : throw new LoadFailedException($"{name} got revision {revision} after {seen}");
            }
        }
        catch (Exception error) when (error is RpcException or OperationCanceledException)
        {
            throw new LoadFailedException($"{name} got no revision after {seen} of {start + total}: {error.Message}", error);
        }
    }
}
