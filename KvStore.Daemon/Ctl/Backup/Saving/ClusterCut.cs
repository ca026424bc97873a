using System.Diagnostics;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>Exports all partitions as of one moment. It sends the requests of each <see cref="CutAttempt"/>.</summary>
internal sealed class ClusterCut(
    KvClient client, ClusterExport export, IReadOnlyList<SnapshotPartition> since, BackupClock clock, CtlContext context)
{
    private const int MaxLostCuts = 3;

    /// <summary>The longest pause of each attempt.</summary>
    private static readonly ushort[] s_limitsMs = [100, 300, 900];

    private static readonly TimeSpan s_keepInterval = TimeSpan.FromSeconds(10);

    /// <summary>A later answer to a latch is useless, and an export that is not dropped times out.</summary>
    private static readonly TimeSpan s_shortTimeout = TimeSpan.FromSeconds(1.5);

    /// <summary>Why the last attempt has failed.</summary>
    public string Failure { get; private set; } = "";

    /// <summary>The longest pause of all attempts. One that has failed counts with its limit.</summary>
    public uint PauseUs { get; private set; }

    /// <summary>Returns null if no cut has succeeded.</summary>
    /// <param name="discard">Called when the parts so far belong to a cut that is lost.</param>
    /// <exception cref="KvException">A partition has no quorum, or the client is not authorized.</exception>
    public async Task<SnapshotEnd?> TryExportAsync(Action discard)
    {
        for (var (failed, lost) = (0, 0); failed < s_limitsMs.Length && lost < MaxLostCuts;)
        {
            // The random delay separates two saves that refuse each other's latches.
            if (failed + lost > 0)
                await Task.Delay(TimeSpan.FromSeconds(1 + Random.Shared.NextDouble()), context.Streams.Time, context.Interrupted);
            if (await TryCutAsync(s_limitsMs[failed]) is not { } cut) return null;
            PauseUs = Math.Max(PauseUs, cut.Failure is null ? cut.PauseUs : s_limitsMs[failed] * 1_000u);
            if (await TryReadAsync(cut) is { } partitions)
                return new SnapshotEnd(0, partitions) { AsOfMs = cut.AsOfMs };
            if (cut.Failure is null) lost++;
            else failed++;
            discard();
        }

        return null;
    }

    /// <summary>Repeats the probes until they succeed, because no write is paused meanwhile.</summary>
    private async Task<CutAttempt?> TryCutAsync(ushort limitMs)
    {
        try
        {
            return await context.Retry.RunAsync(async _ =>
            {
                var cut = new CutAttempt(since, limitMs);
                await RunAsync(cut, cut.ToAll(CutAction.Probe));
                return cut.Round == CutAction.Probe ? throw cut.Failure! : cut;
            }, context.Interrupted);
        }
        catch (KvException refusal) when (refusal.Code == KvError.Overloaded)
        {
            Failure = refusal.Message;
            return null;
        }
    }

    private Task RunAsync(CutAttempt cut, CutRequest[] requests) => Task.WhenAll(requests.Select(async request =>
    {
        var (reply, failure) = await SendAsync(request, context.Interrupted);
        CutRequest[] next;
        lock (cut) next = cut.OnAnswer(request, reply, failure, (ulong)clock.NowMs);
        await RunAsync(cut, next);
    }));

    private async Task<SnapshotPartition[]?> TryReadAsync(CutAttempt cut)
    {
        try
        {
            return cut.Failure is null ? await ReadAsync(cut) : throw cut.Failure;
        }
        catch (Exception e)
        {
            await TellAllAsync(cut, CutAction.Drop);
            if (e is not KvException { Code: not (KvError.Cancelled or KvError.Unauthorized) }) throw;
            Failure = e.Message;
            return null;
        }
    }

    /// <summary>Keeps the waiting exports alive while the reading makes progress.</summary>
    private async Task<SnapshotPartition[]> ReadAsync(CutAttempt cut)
    {
        var reading = export.RunAsync(cut.Pins, context.Interrupted);
        var (done, stalled) = (export.Done, Stopwatch.StartNew());
        while (true)
        {
            await ((Task)reading).WaitAsync(s_keepInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (reading.IsCompleted) return await reading;
            if (export.Done != done) (done, stalled) = (export.Done, Stopwatch.StartNew());
            if (stalled.Elapsed < context.Retry.Limit) await TellAllAsync(cut, CutAction.Keep);
        }
    }

    /// <summary>Ignores failures, because the next read reports a lost export.</summary>
    private async Task TellAllAsync(CutAttempt cut, CutAction action) =>
        await Task.WhenAll(cut.ToAll(action).Select(request => SendAsync(request, CancellationToken.None)));

    private async Task<(CutReply Reply, KvException? Failure)> SendAsync(CutRequest request, CancellationToken cancellation)
    {
        try
        {
            var timeout = request.Action is CutAction.Probe or CutAction.Release ? default : s_shortTimeout;
            return (await client.Admin.CutAsync(request, timeout, cancellation), null);
        }
        catch (KvException failure)
        {
            return (default, failure);
        }
    }
}
