using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Warns before a command without a plan replaces a value that no undo can bring back.</summary>
internal static class OverwriteWarning
{
    private const int AtOnce = 64;

    /// <summary>A fast write needs no primary, so it must not wait for one, however long its timeout is.</summary>
    private static TimeSpan TimeoutOf(WriteMode mode, CtlContext context) =>
        mode == WriteMode.Fast ? TimeSpan.FromMilliseconds(100) : context.Settings.Timeout / 4;

    /// <summary>It takes a read for each key, so it happens only on a terminal.</summary>
    public static async Task SayAsync(
        KvClient client, IEnumerable<ReadOnlyMemory<byte>> keys, WriteMode mode, CtlContext context)
    {
        if (!context.Streams.ErrorIsTerminal) return;
        var isManual = context.Settings.WriteOrigin.IsManual;
        try
        {
            foreach (var some in keys.Chunk(AtOnce))
            {
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
                limit.CancelAfter(TimeoutOf(mode, context));
                var reader = await client.HistoryReaderAsync(limit.Token, isManual);
                var losses = await Task.WhenAll(some.Select(key => LossOfAsync(client, reader, key, limit.Token)));
                if (losses.OfType<string>().FirstOrDefault() is not { } loss) continue;
                context.Warn(loss);
                return;
            }
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException && !context.Interrupted.IsCancellationRequested)
        {
            // The write itself reports a cluster that does not answer.
        }
    }

    /// <summary>False if a prefix is known to be empty, so that a load replaces nothing.</summary>
    public static async Task<bool> MayHaveKeysAsync(KvClient client, byte[] prefix, WriteMode mode, CtlContext context)
    {
        try
        {
            var request = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = prefix, KeysOnly = true, LimitRecords = 1 };
            var page = await client.ScanPageAsync(request, TimeoutOf(mode, context), context.Interrupted);
            return page is not { Records.Count: 0, More: false };
        }
        catch (KvException) when (!context.Interrupted.IsCancellationRequested)
        {
            return true;
        }
    }

    private static async Task<string?> LossOfAsync(
        KvClient client, KeyHistoryReader reader, ReadOnlyMemory<byte> key, CancellationToken cancellation)
    {
        try
        {
            var history = await reader.ReadAsync(key, sinceMs: long.MaxValue, omitsValues: true);
            return history.Changes is [.., { ValueBytes: > RecordedChange.MaxValueBytes } last] && last.IsLiveAt((long)client.ClusterTimeMs)
                ? $"{UndoOffer.LargeValue}, so only a backup can bring back the value of {Obstacle.Quoted(key)}"
                : null;
        }
        catch (KvException missing) when (missing.Code == KvError.NotFound)
        {
            if (!(await client.GetAsync(key, ReadOptions.Quorum, cancellation)).Found) return null;
            return "this command has no undo, because " + (reader.IncludesManual
                ? $"{missing.Message}. 'sudo kvctl history enable --manual' records later ones"
                : UndoOffer.AsProgram);
        }
    }
}
