using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Watching;

/// <summary>Prints the events of a watch, one on each line.</summary>
internal sealed class EventPrinter(bool withValues, CtlContext context)
{
    /// <summary>The state that was printed last. Null before the first `synced`.</summary>
    private bool? _isStale;

    /// <summary>Returns when the reader has closed the output.</summary>
    public Task RunAsync(byte[] prefix, WatchOptions options) => RunAsync((client, stop) => client.WatchAsync(prefix, options, stop), Print);

    /// <summary>Prints every change from a revision on. Returns when the reader has closed the output.</summary>
    public Task RunAsync(KeyRange keys, PastRevision from) =>
        RunAsync((client, stop) => new HistoryFollower(client, keys, from, context.Settings.Timeout).RunAsync(stop), Print);

    private static WatchEvent EventOf(HistoryChange change) => new()
    {
        Key = change.Key,
        Record = RecordOf(change.Key, change.Record),
        Previous = RecordOf(change.Key, change.Previous),
        Cause = !change.Record.IsDeletion ? DeleteCause.None : change.ByLease ? DeleteCause.Lease : DeleteCause.Deleted,
        Revision = change.Record.Revision,
    };

    private static ScanRecord? RecordOf(byte[] key, HistoryRecord? record) =>
        record is { IsDeletion: false, Value: { } value } ? new ScanRecord(key, value, record.Revision, ExpiresAtMs: null) { Lease = record.Lease } : null;

    private async Task RunAsync<T>(Func<KvClient, CancellationToken, IAsyncEnumerable<T>> watch, Action<T> print)
    {
        await using var client = await context.ConnectToAllAsync();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted, context.Streams.WhenOutCloses());
        try
        {
            // A full pipe blocks the write. On a thread of its own, it delays neither the client's connections nor the end after a signal.
            await foreach (var update in watch(client, stop.Token))
                await Task.Run(() => print(update), CancellationToken.None).WaitAsync(context.Interrupted);
        }
        catch (OperationCanceledException) when (!context.Interrupted.IsCancellationRequested)
        {
            // The reader has what it wanted, as in `kvctl watch a/ | grep -m 1 ready`.
        }
        catch (KvException e) when (e.Code is KvError.Unreachable or KvError.ConnectionLost or KvError.Unavailable or KvError.DeadlineExceeded)
        {
            // This is the failure of the last poll, perhaps to a dead primary. Its advice would blame --endpoints, although a node has answered.
            throw new KvException(KvError.Unavailable, e.Message)
            {
                Advice = "a watch needs the primary of each of its partitions, and so a majority. 'kvctl cluster status' says what is missing",
            };
        }
    }

    private void PrintText(WatchEvent change)
    {
        var line = EventDocument.Text(change, withValues);
        context.Print(context.Streams.OutIsTerminal ? HiddenCharacters.Escape(line) : line);
    }

    private void Print(WatchUpdate update)
    {
        foreach (var change in update.Events)
        {
            if (context.Settings.Json) context.Print(EventDocument.Json(change, withValues));
            else PrintText(change);
        }

        if (update.IsStale != _isStale) context.Print(EventDocument.StateJson(update.StaleReason), EventDocument.StateText(update.StaleReason));
        _isStale = update.IsStale;
        context.Flush();
        if (!context.Settings.Json && update.Events.Any(change => change.IsGap))
            context.Say("kvctl: the watch has caught up after a gap; it may have skipped intermediate values");
    }

    private void Print(HistoryUpdate update)
    {
        foreach (var change in update.Changes)
        {
            if (context.Settings.Json) context.Print(EventDocument.Json(EventOf(change), withValues).EtcdRevision(change.Record.ModRevision));
            else PrintText(EventOf(change));
        }

        var isStale = update.StaleReason is not null;
        if ((isStale || update.Through is not null) && isStale != _isStale)
        {
            context.Print(EventDocument.StateJson(update.StaleReason).EtcdRevision(update.Through), EventDocument.StateText(update.StaleReason));
            _isStale = isStale;
        }

        context.Flush();
    }
}
