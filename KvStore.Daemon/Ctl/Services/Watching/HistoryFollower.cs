using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>The next changes of a history, and the state of its watch.</summary>
/// <param name="Through">The etcd revision up to which all changes have been delivered. Null while the watch catches up, or is stale.</param>
internal sealed record HistoryUpdate(IReadOnlyList<HistoryChange> Changes, long? Through, string? StaleReason = null);

/// <summary>
/// Delivers every change of some <see cref="EtcdKeys"/> from a revision on. Its place is an etcd revision, which means the same on every node, and only a
/// reply advances it. So any request may fail and be repeated, and no change is missed or delivered twice.
/// </summary>
/// <param name="timeout">How long it waits for the first reply. For later ones it waits without a limit.</param>
internal sealed class HistoryFollower(KvClient client, KeyRange keys, PastRevision from, TimeSpan timeout)
{
    private const uint PollMs = 10_000;

    private const string StartAgain = "watch from that revision, or read the current records with 'kvctl scan'";

    private static readonly TimeSpan s_staleAfter = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_retryPause = TimeSpan.FromMilliseconds(100);

    private readonly long _start = Stopwatch.GetTimestamp();
    private HistoryReply? _last;
    private volatile string? _problem;

    /// <summary>Ends only by an exception.</summary>
    /// <exception cref="KvException">The history does not have the next revision, or the watch was refused.</exception>
    public async IAsyncEnumerable<HistoryUpdate> RunAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        if (from.IsLogIndex) await CheckLogIndexAsync(cancellation);
        for (var request = from.RequestFor(keys); ; request = new HistoryRequest(keys, _last.Next))
        {
            var reply = _last?.Next > _last?.Current ? await TryPollAsync(request, cancellation) : null;
            if (reply is null)
            {
                var asking = AskAsync(request, cancellation);
                await ((Task)asking).WaitAsync(s_staleAfter, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
                if (!asking.IsCompleted && _last is not null) yield return new HistoryUpdate([], null, _problem ?? "the primary does not answer");
                reply = await asking;
            }

            Check(request, reply);
            (_last, _problem) = (reply, null);
            yield return new HistoryUpdate(reply.Changes, reply.Next > reply.Current ? reply.Next - 1 : null);
        }
    }

    /// <summary>Only a read at a revision tells the etcd revision of a log index.</summary>
    private async Task CheckLogIndexAsync(CancellationToken cancellation)
    {
        var key = EtcdKeys.Contains(keys.Start.Span) ? keys.Start : EtcdKeys.All.Start;
        var read = from.RequestFor(KeyRange.OfKey(key.Span)) with { IsAt = true };
        var reply = await AskAsync(read, cancellation);
        var revision = reply.Next - 1;
        if (revision == EtcdHistory.FirstRevision || revision < reply.Compacted) throw EtcdHistory.Gone($"{from}", reply with { Oldest = 0 }, StartAgain);
        await EtcdHistory.RefuseFutureIndexAsync(
            read, from, "name the revision of a write under {etcd}, or leave out --from", earlier => AskAsync(earlier, cancellation));
    }

    private void Check(HistoryRequest request, HistoryReply reply)
    {
        // As in etcd, a compaction refuses new watches. One that is running continues while the changes exist.
        if (reply.Oldest != 0 || (_last is null && !from.IsLogIndex && from.Number < reply.Compacted))
            throw EtcdHistory.Gone(_last is null ? $"{from}" : $"{request.Revision}", reply, StartAgain);

        // No client can have seen a later revision of this history, so waiting for it would skip changes.
        if (_last is null && !from.IsLogIndex && from.Number - 1 > reply.Current)
            throw EtcdHistory.Future(from, reply.Current, $"watch from {reply.Current + 1} or an earlier revision. After a restore, revisions begin again");
        if (reply.Current < _last?.Current)
            throw EtcdHistory.Refusal(
                $"the history has gone back from etcd revision {_last.Current} to {reply.Current}, as after a restore or a forced recovery",
                "read the current records with 'kvctl scan', and start a new watch");
    }

    /// <summary>Returns null if the poll has failed. It is not repeated, because a failure could then not be told from a quiet history.</summary>
    private async Task<HistoryReply?> TryPollAsync(HistoryRequest request, CancellationToken cancellation)
    {
        try
        {
            return await client.PollAsync(request with { WaitMs = PollMs }).AsTask().WaitAsync(cancellation);
        }
        catch (KvException failure)
        {
            _problem = failure.Message;
            return null;
        }
    }

    private async Task<HistoryReply> AskAsync(HistoryRequest request, CancellationToken cancellation)
    {
        for (var refusals = 0; ; await Task.Delay(s_retryPause, cancellation))
        {
            try
            {
                return await EtcdHistory.AskAsync(client, request, cancellation);
            }
            catch (KvException failure)
            {
                cancellation.ThrowIfCancellationRequested();

                // A node that has been down does not know new tokens yet.
                var mayPass = ServiceStatus.IsOutage(failure) || (failure.Code == KvError.Unauthorized && refusals++ < RetryPolicy.SecondOpinions);
                if (!mayPass || (_last is null && Stopwatch.GetElapsedTime(_start) + s_retryPause >= timeout)) throw;
                _problem = failure.Message;
            }
        }
    }
}
