using System.Runtime.CompilerServices;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Listing;

/// <summary>Reads records so that each partition is shown at one moment, however many pages they fill.</summary>
internal sealed class MomentScan(KvClient client, ListingMemory memory)
{
    /// <summary>The limit of a reader that keeps all records in memory. It is that of a watch.</summary>
    public static readonly long MaxBytes = new WatchOptions().MaxBytes;

    private const int PartitionsAtOnce = 8;
    private const int PageBytes = 128 << 10;
    private const int LongestPauseMs = 500;

    private static readonly TimeSpan s_probePause = TimeSpan.FromSeconds(1);

    /// <summary>Runs each step, and may repeat one that has failed. A step fails after the client's timeout.</summary>
    public Func<Func<Task>, CancellationToken, Task> Retry { get; init; } = (step, _) => step();

    /// <summary>Is called with the size of each reply's records.</summary>
    public Action<long>? Received { get; init; }

    /// <summary>
    /// Is called if pages of several moments are joined, because a read that may be stale meets an outage.
    /// </summary>
    public Action? Joining { get; init; }

    /// <summary>Whether a scan is of one partition, and names no page.</summary>
    public static bool IsOfOneTag(ScanRequest request) =>
        KeyPartition.HasTag(request.Prefix.Span) && request.Cursor.IsEmpty;

    /// <summary>Reads all records of a scan. The pages have no cursors, unless they are joined.</summary>
    /// <exception cref="KvException">The cluster has failed, or the records exceed the memory.</exception>
    public async IAsyncEnumerable<ScanPage> PagesAsync(
        ScanRequest request, [EnumeratorCancellation] CancellationToken cancellation)
    {
        // One page is of one moment, and needs no feed.
        var first = await PageAsync(request, cancellation).ConfigureAwait(false);
        if (first.More && await TryListAsync([request], cancellation).ConfigureAwait(false) is [var records])
        {
            foreach (var page in PagesOf(records)) yield return page;
            yield break;
        }

        if (first.More) Joining?.Invoke();
        yield return first;
        if (!first.More) yield break;
        var rest = ScanPages.ReadAsync(request with { Cursor = first.Cursor }, next => PageAsync(next, cancellation));
        await foreach (var page in rest.ConfigureAwait(false)) yield return page;
    }

    /// <summary>As <see cref="ListAsync"/>, but returns null in an outage if all ranges may be stale.</summary>
    public async Task<IEnumerable<ScanRecord>[]?> TryListAsync(
        IReadOnlyList<ScanRequest> ranges, CancellationToken cancellation)
    {
        if (!ranges.All(MayBeStale)) return await RunAsync(ranges, Retry, cancellation).ConfigureAwait(false);

        // A listing would wait for its whole timeout, and a page notices an outage at once.
        var probe = ranges[0] with { Consistency = ReadConsistency.Local, KeysOnly = true, LimitRecords = 1 };
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<IEnumerable<ScanRecord>[]>? listing = null;
        try
        {
            while (listing is not { IsCompleted: true })
            {
                if ((await PageAsync(probe, cancellation).ConfigureAwait(false)).Achieved == ReadConsistency.Nearest)
                    return null;
                listing ??= RunAsync(ranges, (step, _) => step(), abandoned.Token);
                await ((Task)listing).WaitAsync(s_probePause, cancellation)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return await listing.ConfigureAwait(false);
        }
        catch (KvException outage) when (outage.Code.IsRetryable() && outage.Code != KvError.Overloaded)
        {
            return null;
        }
        finally
        {
            await abandoned.CancelAsync().ConfigureAwait(false);
            if (listing is Task ending) await ending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Returns the records of each range, with the guarantee of a quorum read. All ranges show a partition at the same
    /// moment.
    /// </summary>
    /// <exception cref="KvException">The cluster has failed, or the records exceed the memory.</exception>
    public Task<IEnumerable<ScanRecord>[]> ListAsync(
        IReadOnlyList<ScanRequest> ranges, CancellationToken cancellation) =>
        RunAsync(ranges, Retry, cancellation);

    private static bool MayBeStale(ScanRequest request) => request.Consistency.MayBeStale();

    private static IEnumerable<ScanPage> PagesOf(IEnumerable<ScanRecord> records)
    {
        var (page, bytes) = (new List<ScanRecord>(), 0L);
        foreach (var record in records)
        {
            if (bytes >= PageBytes)
            {
                yield return PageOf(page, more: true);
                (page, bytes) = ([], 0);
            }

            page.Add(record);
            bytes += WatchCopy.BytesOf(record);
        }

        yield return PageOf(page, more: false);

        static ScanPage PageOf(List<ScanRecord> records, bool more) =>
            new() { Records = records, More = more, Achieved = ReadConsistency.Quorum, StalenessMs = 0 };
    }

    private async Task<ScanPage> PageAsync(ScanRequest request, CancellationToken cancellation)
    {
        ScanPage? page = null;
        await Retry(FetchAsync, cancellation).ConfigureAwait(false);
        return page!;

        async Task FetchAsync() =>
            page = await client.ScanPageAsync(request, default, cancellation).ConfigureAwait(false);
    }

    private async Task<IEnumerable<ScanRecord>[]> RunAsync(
        IReadOnlyList<ScanRequest> ranges, Func<Func<Task>, CancellationToken, Task> retry,
        CancellationToken cancellation)
    {
        var topology = client.KnownTopology
            ?? await client.FetchTopologyAsync(default, cancellation).ConfigureAwait(false);
        var polls = new ClientPolls(client, topology);
        var primaries = await polls.PrimariesAsync(default, cancellation).ConfigureAwait(false);
        var listing = new MomentListing(ranges, primaries, memory);
        var options = new ParallelOptions
        {
            MaxDegreeOfParallelism = PartitionsAtOnce,
            CancellationToken = cancellation,
        };
        await Parallel.ForEachAsync(listing.Partitions, options, async (partition, stop) =>
        {
            while (!partition.IsComplete)
                await retry(() => AdvanceAsync(partition, polls, stop), stop).ConfigureAwait(false);
        }).ConfigureAwait(false);
        return listing.End();
    }

    /// <summary>Polls until the listing has made progress.</summary>
    private async Task AdvanceAsync(PartitionListing partition, ClientPolls polls, CancellationToken cancellation)
    {
        var deadline = client.DeadlineOf(default);
        for (var misses = 0; ;)
        {
            var poll = partition.Poll;
            var (reply, failure) = await SendAsync(polls, poll, cancellation).ConfigureAwait(false);
            if (reply is null) partition.Node = 0;
            else if (partition.OnReply(reply)) return;
            var isBehind = reply is { Partitions: [{ IsElsewhere: false }] };

            // A node that has been down does not know new tokens yet, so a refusal needs second opinions, too.
            if (!isBehind) misses++;
            if (polls.IsClosed || (misses > RetryPolicy.SecondOpinions && failure?.Code.IsRetryable() == false))
                throw failure ?? new KvException(KvError.ConnectionLost, "the client was closed") { Retryable = false };

            // The first attempt may have used up the time at a primary that hangs.
            if (deadline.IsOver && (isBehind || misses > 3))
            {
                throw isBehind ? partition.Outrun() : failure
                    ?? new KvException(KvError.Unavailable, $"partition {poll.Positions[0].Partition} has no primary");
            }

            if (!isBehind && misses > 2)
                await Task.Delay(Math.Min(10 * misses, LongestPauseMs), cancellation).ConfigureAwait(false);
        }
    }

    private async Task<(ChangesReply? Reply, KvException? Failure)> SendAsync(
        ClientPolls polls, ChangesRequest poll, CancellationToken cancellation)
    {
        try
        {
            var reply = await polls.PollAsync(poll).AsTask().WaitAsync(cancellation).ConfigureAwait(false);
            Received?.Invoke(reply.Partitions.Sum(news => news.Changes.Sum(change => (long)change.Bytes)));
            return (reply, null);
        }
        catch (KvException failure)
        {
            return (null, failure);
        }
    }
}
