using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>The records of each prefix when `exec` starts. Unlike a watch, a scan needs no majority.</summary>
internal sealed record FirstRead(ScanRecord[][] Records, bool IsStale)
{
    /// <summary>Two endpoints may use up their timeouts, and the third can still answer.</summary>
    private const int TimeoutsAtMost = 3;

    public static async Task<FirstRead> FetchAsync(CommandEnvironment environment, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var scans = new List<(ScanRecord[] Records, bool IsStale)>();
        foreach (var prefix in environment.Prefixes) scans.Add(await ScanAsync(client, prefix, environment, context));
        return new FirstRead([.. scans.Select(scan => scan.Records)], scans.Exists(scan => scan.IsStale));
    }

    /// <summary>Ends well within systemd's start timeout, however many nodes or DNS lookups hang.</summary>
    public static async Task<FirstRead> FetchBrieflyAsync(CommandEnvironment environment, CtlContext context)
    {
        var limit = TimeSpan.FromTicks(Math.Min(TimeoutsAtMost * context.Settings.Timeout.Ticks, TimeSpan.TicksPerDay));
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        try
        {
            return await FetchAsync(environment, context.Until(abandoned.Token)).WaitAsync(limit, context.Interrupted);
        }
        catch (TimeoutException)
        {
            await abandoned.CancelAsync();
            throw new KvException(KvError.DeadlineExceeded, $"no answer within {SpokenDuration.Of(limit)}");
        }
    }

    private static async Task<(ScanRecord[] Records, bool IsStale)> ScanAsync(
        KvClient client, byte[] prefix, CommandEnvironment environment, CtlContext context)
    {
        var request = new ScanRequest { Consistency = context.Settings.Read, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        var (records, bytes, achieved) = (new List<ScanRecord>(), 0L, request.Consistency);
        await foreach (var page in client.ScanAsync(request, context.Interrupted))
        {
            if (page.Achieved == ReadConsistency.Nearest) achieved = page.Achieved;
            var selected = environment.Select(prefix, page.Records);
            records.AddRange(selected);
            bytes += selected.Sum(record => (long)record.Key.Length - prefix.Length + record.Value.Length);

            // These records are too many already, and will be refused. A wrong prefix may cover the whole store.
            if (bytes > CommandEnvironment.MaxBytes) break;
        }

        if (ReadModeOptions.Warning(request.Consistency, achieved, stalenessMs: null) is { } warning) context.Say($"kvctl: {warning}");
        return ([.. records], achieved == ReadConsistency.Nearest);
    }
}
