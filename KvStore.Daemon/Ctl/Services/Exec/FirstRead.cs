using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>Reads the prefixes of `exec`. Those with one hash tag are read at one moment.</summary>
internal static class FirstRead
{
    /// <summary>Two endpoints may use up their timeouts, and the third can still answer.</summary>
    private const int TimeoutsAtMost = 3;

    /// <summary>Whether one batch can change several prefixes.</summary>
    public static bool ShareTag(CommandEnvironment environment) => ByTag(environment).Any(places => places.Length > 1);

    /// <param name="asksTopology">Whether the caller needs the cluster id.</param>
    public static async Task<Reading> FetchAsync(
        CommandEnvironment environment, ReadConsistency consistency, bool asksTopology, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var topology = asksTopology ? await client.FetchTopologyAsync(default, context.Interrupted) : null;
        var scans = await ScanAllAsync(client, consistency, environment, context);
        return new Reading(
            [.. scans.Select(scan => scan.Records)], scans.Any(scan => scan.IsStale), topology?.ClusterId ?? 0)
        {
            Digests = [.. scans.Select(scan => scan.Digest)],
        };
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

    /// <summary>Returns the places of the prefixes, in one group for each hash tag.</summary>
    private static IEnumerable<int[]> ByTag(CommandEnvironment environment) =>
        from each in environment.Prefixes.Index()
        let tag = KeyPartition.HasTag(each.Item) ? Convert.ToHexString(KeyPartition.TagOf(each.Item)) : null
        group each.Index by (tag, tag is null ? each.Index : 0) into places
        select places.ToArray();

    private static async Task<Scan[]> ScanAllAsync(
        KvClient client, ReadConsistency consistency, CommandEnvironment environment, CtlContext context)
    {
        var memory = new ListingMemory(MomentScan.MaxBytes) { Advice = "check the prefixes of --env" };
        var reader = context.AtOneMoment(client, memory, retries: false);
        var scans = new Scan[environment.Prefixes.Count];
        foreach (var places in ByTag(environment))
        {
            var ranges = Array.ConvertAll(places, place => new ScanRequest
            {
                Consistency = consistency,
                Prefix = environment.Prefixes[place],
                LimitRecords = Limits.ScanRecords,
            });
            var together = places.Length > 1 ? await reader.TryListAsync(ranges, context.Interrupted) : null;
            if (places.Length > 1 && together is null) reader.Joining!();
            foreach (var (at, place) in places.Index())
            {
                List<ScanPage> pages = together is null
                    ? await reader.PagesAsync(ranges[at], context.Interrupted).ToListAsync()
                    : [new ScanPage { Records = [.. together[at]] }];
                var records = pages.SelectMany(page => page.Records).ToList();
                var isStale = pages.Exists(page => page.Achieved == ReadConsistency.Nearest);
                var selected = environment.Select(environment.Prefixes[place], records);
                scans[place] = new(selected, isStale, RecordDigest.Of(records));
            }
        }

        var achieved = scans.Any(scan => scan.IsStale) ? ReadConsistency.Nearest : consistency;
        if (ReadModeOptions.Warning(consistency, achieved, stalenessMs: null) is { } warning)
            context.Say($"kvctl: {warning}");
        return scans;
    }

    private readonly record struct Scan(ScanRecord[] Records, bool IsStale, RecordDigest Digest);
}
