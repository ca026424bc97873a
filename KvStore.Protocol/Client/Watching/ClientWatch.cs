using System.Runtime.CompilerServices;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Watching;

/// <summary>The watch of a client. It runs one <see cref="Watcher"/> for each cluster that answers at the client's addresses.</summary>
/// <remarks>
/// A cluster that replaces a lost one is empty until its restore, and a service must not take that for its configuration. So
/// the watch stays stale until the restore has finished. It then reports the difference as a gap. A cluster that is filled
/// without a restore is followed as soon as it has a watched record without a lease.
/// </remarks>
internal sealed class ClientWatch
{
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(500);

    private readonly KvClient _client;
    private readonly byte[] _prefix;
    private readonly WatchOptions _options;
    private IAsyncEnumerator<WatchUpdate>? _watcher;
    private WatchUpdate? _last;
    private UInt128 _cluster;
    private bool _hasFailed;

    private ClientWatch(KvClient client, byte[] prefix, WatchOptions options)
    {
        (_client, _prefix, _options) = (client, prefix, options);
        if (options.After is { } last) (_last, _cluster, _hasFailed) = (last, last.ClusterId, true);
    }

    public static async IAsyncEnumerable<WatchUpdate> RunAsync(
        KvClient client, byte[] prefix, WatchOptions options, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var watch = new ClientWatch(client, prefix, options);
        try
        {
            while (true)
            {
                if (await watch.NextAsync(cancellation).ConfigureAwait(false) is not { } update) continue;
                update.ClusterId = watch._cluster;
                yield return watch._last = update;
            }
        }
        finally
        {
            await watch.EndAsync().ConfigureAwait(false);
        }
    }

    private static bool HasPermanentRecord(WatchUpdate update) => update.Records.Values.Any(record => record.Lease == 0);

    private static KvException AwaitsRestore() => new(KvError.Unavailable, "a new cluster answers, and its snapshot is not restored yet");

    private static WatchUpdate Difference(WatchUpdate before, WatchUpdate after)
    {
        var events =
            from key in before.Records.Keys.Union(after.Records.Keys, KeyComparer.Instance).Order(KeyComparer.Instance)
            let change = new WatchEvent { Key = key, Previous = before.Find(key), Record = after.Find(key), IsGap = true }
            where change.Previous?.Revision != change.Record?.Revision
            select change.Record is { } record ? change with { Revision = record.Revision } : change with { Cause = DeleteCause.Unknown };
        return new WatchUpdate { Events = [.. events], Records = after.Records };
    }

    /// <summary>Returns null if the user has nothing new to see.</summary>
    private async ValueTask<WatchUpdate?> NextAsync(CancellationToken cancellation)
    {
        try
        {
            if (_watcher is null) return await BeginAsync(cancellation).ConfigureAwait(false);
            await _watcher.MoveNextAsync().ConfigureAwait(false);
            return _watcher.Current;
        }
        catch (KvException failure) when (failure.Code == KvError.Cancelled)
        {
            throw new OperationCanceledException(failure.Message, failure, cancellation);
        }
        catch (KvException failure) when (MayPass(failure))
        {
            _hasFailed = true;
            await EndAsync().ConfigureAwait(false);
            return _last is null || _last.StaleReason == failure.Message ? null : _last.AsStale(failure.Message);
        }
    }

    /// <summary>Before the first update there is one more attempt, because the client's topology may have been outdated.</summary>
    private bool MayPass(KvException failure) => !_client.IsDisposed && (failure.Code == KvError.WrongCluster
        ? _client.AcceptsAnyCluster && (_last is not null || !_hasFailed)
        : _last is not null && failure.Code.IsRetryable());

    private async Task<WatchUpdate> BeginAsync(CancellationToken cancellation)
    {
        if (_last is { IsStale: true }) await Task.Delay(s_retryPause, cancellation).ConfigureAwait(false);
        var topology = !_hasFailed && _client.KnownTopology is { } known
            ? known
            : await _client.FetchTopologyAsync(_options.Timeout, cancellation).ConfigureAwait(false);
        var mayBeIncomplete = _last is not null && topology.ClusterId != _cluster && !topology.Restore.IsFinished && HasPermanentRecord(_last);
        if (mayBeIncomplete && topology.Restore.IsRunning) throw AwaitsRestore();

        _watcher = Watcher.RunAsync(new ClientPolls(_client, topology), _prefix, _options, cancellation).GetAsyncEnumerator(cancellation);
        await _watcher.MoveNextAsync().ConfigureAwait(false);
        var first = _watcher.Current;

        // The records may be the first of a restore that has begun during the listing.
        if (mayBeIncomplete && (!HasPermanentRecord(first)
            || (await _client.FetchTopologyAsync(_options.Timeout, cancellation).ConfigureAwait(false)).Restore != default))
            throw AwaitsRestore();
        _cluster = topology.ClusterId;
        return _last is null ? first : Difference(_last, first);
    }

    private async ValueTask EndAsync()
    {
        if (_watcher is not null) await _watcher.DisposeAsync().ConfigureAwait(false);
        _watcher = null;
    }
}
