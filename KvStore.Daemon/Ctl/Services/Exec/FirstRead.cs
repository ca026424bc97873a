using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>Reads each prefix when `exec` starts. Unlike a watch, a scan needs no majority.</summary>
internal static class FirstRead
{
    /// <summary>Two endpoints may use up their timeouts, and the third can still answer.</summary>
    private const int TimeoutsAtMost = 3;

    /// <param name="asksTopology">Whether the caller needs the cluster id, and must know of a restore.</param>
    public static async Task<Reading> FetchAsync(
        CommandEnvironment environment, ReadConsistency consistency, bool asksTopology, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var before = asksTopology ? await client.FetchTopologyAsync(default, context.Interrupted) : null;
        var scans = new List<(ScanRecord[] Records, bool IsStale, RecordDigest Digest)>();
        foreach (var prefix in environment.Prefixes)
            scans.Add(await ScanAsync(client, prefix, consistency, environment, context));
        var reading = new Reading(
            [.. scans.Select(scan => scan.Records)], scans.Exists(scan => scan.IsStale), before?.ClusterId ?? 0)
        {
            Digests = [.. scans.Select(scan => scan.Digest)],
        };
        if (before is null || !scans.Exists(scan => scan.Records is [])) return reading;

        // A restore may have begun or ended between the scans.
        var after = await client.FetchTopologyAsync(default, context.Interrupted);
        return reading with { MayBeRestoring = after.Restore.IsRunning || after.Restore != before.Restore };
    }

    /// <summary>Whether the prefixes that a watch shows as empty are so outside a restore.</summary>
    public static async Task<bool> ConfirmsEmptyAsync(
        ScanRecord[][] watched, CommandEnvironment environment, CtlContext context)
    {
        if (!watched.SkipWhile(part => part is []).Any(part => part is [])) return true;
        try
        {
            var read = await FetchAsync(environment, ReadConsistency.Quorum, asksTopology: true, context);
            return !read.MayBeRestoring && watched.Zip(read.Records).All(part => part is not ([], [_, ..]));
        }
        catch (KvException)
        {
            return false;
        }
    }

    /// <summary>Ends well within systemd's start timeout, however many nodes or DNS lookups hang.</summary>
    public static async Task<Reading> FetchBrieflyAsync(CommandEnvironment environment, CtlContext context)
    {
        var limit = TimeSpan.FromTicks(Math.Min(TimeoutsAtMost * context.Settings.Timeout.Ticks, TimeSpan.TicksPerDay));
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        try
        {
            var limited = context.Until(abandoned.Token);
            return await FetchAsync(environment, context.Settings.Read, asksTopology: true, limited)
                .WaitAsync(limit, context.Interrupted);
        }
        catch (TimeoutException)
        {
            await abandoned.CancelAsync();
            throw new KvException(KvError.DeadlineExceeded, $"no answer within {SpokenDuration.Of(limit)}");
        }
    }

    private static async Task<(ScanRecord[] Records, bool IsStale, RecordDigest Digest)> ScanAsync(
        KvClient client, byte[] prefix, ReadConsistency consistency, CommandEnvironment environment, CtlContext context)
    {
        var request = new ScanRequest { Consistency = consistency, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        var (records, bytes, achieved) = (new List<ScanRecord>(), 0L, request.Consistency);
        var digest = RecordDigest.Of([]);
        await foreach (var page in client.ScanAsync(request, context.Interrupted))
        {
            if (page.Achieved == ReadConsistency.Nearest) achieved = page.Achieved;
            var selected = environment.Select(prefix, page.Records);
            records.AddRange(selected);
            digest = digest.With(page.Records);
            bytes += selected.Sum(record => (long)record.Key.Length - prefix.Length + record.Value.Length);

            // These records are too many already, and will be refused. A wrong prefix may cover the whole store.
            if (bytes > CommandEnvironment.MaxBytes) break;
        }

        if (ReadModeOptions.Warning(request.Consistency, achieved, stalenessMs: null) is { } warning) context.Say($"kvctl: {warning}");
        return ([.. records], achieved == ReadConsistency.Nearest, digest);
    }
}
