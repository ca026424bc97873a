using System.Runtime.CompilerServices;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using static KvStore.Protocol.Client.KvCancelledException;

namespace KvStore.Protocol.Client;

// The requests for the past values of keys, and who wrote them.
public static partial class KvClientExtensions
{
    /// <summary>Returns the changes of a key, as of a quorum read. The history of only manual changes does not count.</summary>
    /// <exception cref="KvException"><see cref="KvError.NotFound"/> if no operator has enabled the history of its prefix.</exception>
    public static ValueTask<KeyHistory> GetHistoryAsync(this KvClient client, KvBytes key, CancellationToken cancellation = default) =>
        Translate(ReadHistoryAsync(client, key.Encode(nameof(key)), cancellation), cancellation);

    /// <summary>Returns the histories of the keys with a prefix that have changed, partition after partition.</summary>
    /// <param name="since">Each history has the changes after this time, and the last one before them.</param>
    public static async IAsyncEnumerable<KeyHistory> ScanHistoryAsync(
        this KvClient client, KvBytes prefix, DateTimeOffset since = default, [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        var request = new KeyHistoryRequest(HistoryScope.Prefix, prefix.Encode(nameof(prefix))) { SinceMs = since.ToUnixTimeMilliseconds() };
        var reader = await Translate(client.HistoryReaderAsync(cancellation, includesManual: false), cancellation).ConfigureAwait(false);
        var pages = reader.PagesAsync(request).GetAsyncEnumerator(cancellation);
        await using (pages.ConfigureAwait(false))
        {
            while (await Translate(pages.MoveNextAsync(), cancellation).ConfigureAwait(false))
                foreach (var history in pages.Current.Page.Keys) yield return history;
        }
    }

    internal static async ValueTask<KeyHistoryReader> HistoryReaderAsync(
        this KvClient client, CancellationToken cancellation, bool includesManual = true)
    {
        var topology = client.KnownTopology
            ?? await client.Admin.TopologyAsync(cancellation: cancellation).ConfigureAwait(false);
        return new KeyHistoryReader(topology.Level, topology.PartitionCount, request => client.AskAsync(
            new Target(request.Partition, ToPrimary: true), new OtherRequest(FrameType.KeyHistory, request.Encode, isRepeatable: true),
            KeyHistoryReply.Decode, default, cancellation).AsTask())
        {
            IncludesManual = includesManual,
        };
    }

    private static async ValueTask<KeyHistory> ReadHistoryAsync(KvClient client, ReadOnlyMemory<byte> key, CancellationToken cancellation) =>
        await (await client.HistoryReaderAsync(cancellation, includesManual: false).ConfigureAwait(false))
            .ReadAsync(key).ConfigureAwait(false);
}
