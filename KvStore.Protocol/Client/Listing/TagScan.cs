using System.Runtime.CompilerServices;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client.Listing;

/// <summary>An application's scan of one hash tag, at one moment.</summary>
internal static class TagScan
{
    private const string Advice = "read pages with ScanAsync or ScanPageAsync, which may show half a batch";

    public static IAsyncEnumerable<ScanPage> ReadAsync(
        IKvClient client, ScanRequest request, CancellationToken cancellation) => client is KvClient direct
        ? new MomentScan(direct, new(MomentScan.MaxBytes) { Advice = Advice }).PagesAsync(request, cancellation)
        : WatchAsync(client, request, cancellation);

    /// <summary>
    /// A wrapper around a client passes no polls on, but the first update of a watch has the same records.
    /// </summary>
    private static async IAsyncEnumerable<ScanPage> WatchAsync(
        IKvClient client, ScanRequest request, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var page = await client.ScanPageAsync(request, default, cancellation).ConfigureAwait(false)
            ?? throw Require.NoResult(nameof(client.ScanPageAsync));
        if (page.More)
        {
            var updates = client.WatchAsync(request.Prefix, new() { KeysOnly = request.KeysOnly }, cancellation)
                ?? throw Require.NoResult(nameof(client.WatchAsync));
            var copy = await updates.FirstAsync(cancellation).ConfigureAwait(false);
            page = new ScanPage { Records = [.. copy.Records.Values.Where(record => request.Bounds(record.Key.Span))] };
        }

        yield return page;
    }
}
