using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>Reads key histories from the partitions that may have them. The client and the HTTP API share it.</summary>
/// <param name="ask">Fetches one page.</param>
internal sealed class KeyHistoryReader(FeatureLevel level, int partitions, Func<KeyHistoryRequest, Task<KeyHistoryReply>> ask)
{
    public const string EnableAdvice = "an operator enables it for later changes with 'sudo kvctl history enable PREFIX'";

    /// <inheritdoc cref="KeyHistoryRequest.IncludesManual"/>
    public bool IncludesManual { get; init; }

    public int Partitions => partitions;

    public static KvException NotEnabled(ReadOnlySpan<byte> key) =>
        new(KvError.NotFound, $"no history is kept for '{Utf8Text.Display(key)}'") { Advice = EnableAdvice };

    /// <exception cref="KvException">No policy covers the key, or the request has failed.</exception>
    public async Task<KeyHistory> ReadAsync(ReadOnlyMemory<byte> key, long sinceMs = 0, bool omitsValues = false)
    {
        Require.Key(key, Outcome.None);
        var request = new KeyHistoryRequest(HistoryScope.Key, key) { SinceMs = sinceMs, OmitsValues = omitsValues };
        await foreach (var (_, page) in PagesAsync(request).ConfigureAwait(false))
            if (page.Keys is [var history]) return history;
        throw NotEnabled(key.Span);
    }

    /// <summary>Adds its large value to a change, if it has one and the history has kept that.</summary>
    public async Task<RecordedChange> WithValueAsync(ReadOnlyMemory<byte> key, RecordedChange change)
    {
        if (!change.LacksLargeValue || level.Number < FeatureLevel.LargeValues) return change;
        var reply = await AskAsync(new KeyHistoryRequest(HistoryScope.LargeValue, key)
        {
            Partition = KeyPartition.Of(key.Span, partitions),
            Index = change.Revision.Index,
        }).ConfigureAwait(false);
        return reply.Keys is [{ Changes: [var kept] }] && kept.Revision == change.Revision
            ? change with { Value = kept.Value }
            : change;
    }

    /// <summary>Asks one partition for the policies that apply to a key or under a prefix, and for the cluster's clock.</summary>
    public Task<KeyHistoryReply> PoliciesAsync(ReadOnlyMemory<byte> prefix) => AskAsync(
        new KeyHistoryRequest(HistoryScope.Policies, prefix) { Partition = KeyPartition.Of(prefix.Span, partitions) });

    /// <summary>Reads page after page, from the request's partition and cursor on. Each comes with the request for the next, or null.</summary>
    /// <exception cref="KvException">No policy covers any key with the prefix, or a request has failed.</exception>
    public async IAsyncEnumerable<(KeyHistoryRequest? Next, KeyHistoryReply Page)> PagesAsync(KeyHistoryRequest first)
    {
        var needsPolicy = first.Scope != HistoryScope.Policies;
        var isInOne = first.Scope == HistoryScope.Key || KeyPartition.HasTag(first.Prefix.Span);
        KeyHistoryRequest? next = isInOne ? first with { Partition = KeyPartition.Of(first.Prefix.Span, partitions) } : first;
        while (next is { } request)
        {
            var page = await AskAsync(request).ConfigureAwait(false);
            if (page.Policies.IsEmpty && needsPolicy) throw NotEnabled(first.Prefix.Span);
            next = !page.Next.IsEmpty ? request with { Cursor = page.Next }
                : !isInOne && request.Partition + 1 < partitions ? first with { Partition = (ushort)(request.Partition + 1), Cursor = default }
                : null;
            yield return (next, page);
        }
    }

    private Task<KeyHistoryReply> AskAsync(KeyHistoryRequest request) =>
        ask(request with { IncludesManual = IncludesManual, IncludesInherited = IncludesManual });
}
