using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Watching;

/// <summary>Prints the events of a watch, one on each line.</summary>
internal sealed class EventPrinter(bool withValues, CtlContext context)
{
    /// <summary>The state that was printed last. Null before the first `synced`.</summary>
    private bool? _isStale;

    /// <summary>Returns when the reader has closed the output.</summary>
    public async Task RunAsync(byte[] prefix, WatchOptions options)
    {
        await using var client = await context.ConnectToAllAsync();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted, context.Streams.WhenOutCloses());
        try
        {
            // A full pipe blocks the write. On a thread of its own, it delays neither the client's connections nor the end after a signal.
            await foreach (var update in client.WatchAsync(prefix, options, stop.Token))
                await Task.Run(() => Print(update), CancellationToken.None).WaitAsync(context.Interrupted);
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

    private void Print(WatchUpdate update)
    {
        foreach (var change in update.Events)
        {
            if (context.Settings.Json) context.Print(EventDocument.Json(change, withValues));
            else context.Print(EventDocument.Text(change, withValues));
        }

        if (update.IsStale != _isStale) context.Print(EventDocument.StateJson(update.StaleReason), EventDocument.StateText(update.StaleReason));
        _isStale = update.IsStale;
        context.Flush();
        if (!context.Settings.Json && update.Events.Any(change => change.IsGap))
            context.Say("kvctl: the watch has caught up after a gap; it may have skipped intermediate values");
    }
}
