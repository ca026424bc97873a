using System.Text;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Shows whether services run the current values, as `kvctl services` does without a wait.</summary>
internal static class ServicesRoute
{
    // Each open page repeats the request, and any reader can report any number of prefixes. So the work has limits.
    private const int MaxProcesses = 5_000;
    private const int MaxReads = 64;
    private const int MaxKeys = 20_000;
    private const int PageBytes = 64 << 10;

    /// <summary>About the size of a row's JSON without its texts, and of a prefix's.</summary>
    private const int RowBytes = 350, SourceBytes = 16;

    private const string Remedy = "a longer prefix, or use 'kvctl services'";

    public static Route Route { get; } =
        new("GET", "/v1/services", "services", "Shows whether services use the current values.", ServeAsync)
        {
            Parameters =
            [
                Parameters.Prefix with { Meaning = "only the services that watch keys with this prefix" },
                Parameters.Timeout,
            ],
            Successes =
            [
                new(200, "the services that the token may see, also if they are not confirmed",
                    (Success.Json, [ServicesDocument.Schema])),
            ],
        };

    private static async ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        var prefix = request.Bytes(Parameters.Prefix) ?? [];
        var reply = await request.Calls.ServicesAsync(prefix);
        if (reply.Reports.Count > MaxProcesses)
            throw new KvException(KvError.TooLarge, $"over {HumanText.Count(MaxProcesses)} services have reported")
            {
                Advice = $"name {Remedy}",
            };

        var frameBytes = reply.Reports.Sum(received => RowBytes + (SourceBytes * received.Report.Sources.Count));
        await request.Calls.LeaveLoopForAsync(frameBytes);
        var rollout = new RolloutJudge(new RolloutGoal(prefix));
        rollout.OnReply(reply, askedMs: 0);
        var failure = await ReadSourcesAsync(request, rollout);

        // A read resumes on the event loop.
        await request.Calls.LeaveLoopForAsync(frameBytes);
        await request.Calls.ReserveJsonAsync(reply.Reports.SelectMany(TextsOf), frameBytes, copies: 2);
        using var document = new ServicesDocument(rollout.Judge(), request.Node.Names) { Failure = failure }.Json();
        return HttpResponse.Json(document.Finish());
    }

    /// <summary>Reads a page of each source in turn, so that a large one does not keep the small ones unread.</summary>
    /// <returns>Why some sources stay unread, or null.</returns>
    private static async ValueTask<string?> ReadSourcesAsync(ApiRequest request, RolloutJudge rollout)
    {
        var unread = new Queue<Progress>(
            rollout.UnreadSources.Take(MaxReads + 1).Select(source => new Progress(source, RecordDigest.Of([]))));
        string? failure = null;
        for (int reads = 0, keys = 0; unread.TryDequeue(out var next); reads++)
        {
            if (request.Connection.HasEnded) throw ApiErrors.Closing();
            if (reads == MaxReads || keys >= MaxKeys) return $"they are too many for one request. Name {Remedy}";
            if (request.ElapsedUs > request.Calls.Timeout.TotalMicroseconds) return failure ?? "the timeout has passed";
            try
            {
                var page = await ReadPageAsync(request.Calls, next);
                keys += page.Records.Count;
                var digest = next.Digest.With(page.Records);
                if (page.More) unread.Enqueue(next with { Digest = digest, Cursor = page.Cursor });
                else rollout.OnRead(next.Source, digest);
            }
            catch (KvException outage) when (outage.Code != KvError.Overloaded)
            {
                // The reports are still worth seeing.
                failure = outage.Message;
            }
        }

        return failure;
    }

    private static async ValueTask<ScanPage> ReadPageAsync(NodeCalls calls, Progress progress)
    {
        var (prefix, isKey) = progress.Source;
        if (isKey)
        {
            var read = await calls.GetSizeAsync(prefix, ReadConsistency.Quorum);
            return new ScanPage { Records = read.Found ? [new(prefix, default, read.Revision, read.ExpiresAtMs)] : [] };
        }

        return await calls.ScanAsync(new ScanRequest
        {
            Consistency = ReadConsistency.Quorum,
            KeysOnly = true,
            Prefix = prefix,
            Cursor = progress.Cursor,
            LimitBytes = PageBytes,
        });
    }

    private static IEnumerable<ReadOnlyMemory<byte>> TextsOf(ReceivedReport received)
    {
        var (report, process) = (received.Report, received.Report.Process);
        yield return Encoding.UTF8.GetBytes(process.Title + process.Host + process.Program + report.Reason);
        foreach (var (source, _) in report.Sources) yield return source.Prefix;
    }

    /// <summary>How far a source is read.</summary>
    private sealed record Progress(ServiceSource Source, RecordDigest Digest, ReadOnlyMemory<byte> Cursor = default);
}
