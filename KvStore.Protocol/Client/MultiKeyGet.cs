using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// Divides a get of many keys into requests. The keys of a partition stay in one request as far as they fit, because a node
/// reads them from one state.
/// </summary>
/// <param name="results">Receives the answer for each key.</param>
/// <param name="atLeastOf">Returns the revision that the answers for a partition must reflect.</param>
internal sealed class MultiKeyGet(
    Router router, RequestRunner runner, IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadResult[] results, ReadOptions options,
    Func<ushort?, WireRevision> atLeastOf, Deadline deadline, CancellationToken cancellation)
{
    /// <summary>
    /// Whether a smaller request may succeed. A value may not fit into the reply, or into the node's memory. And a node
    /// refuses a whole request if the token does not allow one of its keys.
    /// </summary>
    public static bool NeedsSmallerRequest(KvError error) => error is KvError.TooLarge or KvError.Overloaded or KvError.Unauthorized;

    /// <param name="places">The positions of the keys to read.</param>
    public async Task RunAsync(List<int> places)
    {
        var parts = places.GroupBy(place => router.PartitionOf(keys[place].Span))
            .SelectMany(partition => partition.Chunk(Limits.GetKeys).Select(some => new Part(partition.Key, some))).ToList();
        var requests = parts.GroupBy(part => router.Choose(TargetOf(part), 0, null)).SelectMany(Pack).ToList();
        await Task.WhenAll(requests.Select(GetAsync)).ConfigureAwait(false);
        foreach (var request in requests)
        {
            foreach (var part in request)
            {
                if (request.Count > 1 && part.Places.Length > 1 && part.Places.Any(IsToRepeat))
                    await GetAsync([part]).ConfigureAwait(false);

                // A get of one key waits for memory.
                foreach (var place in part.Places.Where(IsToRepeat))
                    await GetAsync([part with { Places = [place] }]).ConfigureAwait(false);
            }
        }
    }

    private static IEnumerable<List<Part>> Pack(IEnumerable<Part> parts)
    {
        List<Part> request = [];
        var count = 0;
        foreach (var part in parts)
        {
            if (count + part.Places.Length > Limits.GetKeys)
            {
                yield return request;
                request = [];
                count = 0;
            }

            request.Add(part);
            count += part.Places.Length;
        }

        yield return request;
    }

    private bool IsToRepeat(int place) => NeedsSmallerRequest(results[place].Error) && !deadline.IsOver;

    private Target TargetOf(Part part) => new(part.Partition, options.Consistency != ReadConsistency.Nearest);

    private async Task GetAsync(List<Part> request)
    {
        var places = request.SelectMany(part => part.Places).ToList();
        var wanted =
            from part in request
            let atLeast = atLeastOf(part.Partition)
            from place in part.Places
            select new GetKey(keys[place], atLeast);
        try
        {
            var body = new MultiGet([.. wanted], options.Consistency);
            var answers = await runner.RunAsync(body, GetReply.Decode, TargetOf(request[0]), deadline, options.Trace, cancellation)
                .ConfigureAwait(false);
            Require.AllAnswers(answers.Length, places.Count, Outcome.None);
            for (var i = 0; i < answers.Length; i++) results[places[i]] = answers[i];
        }
        catch (KvException exception)
        {
            foreach (var place in places) results[place] = ReadResult.Failed(exception);
        }
    }

    /// <summary>The positions of keys of one partition.</summary>
    /// <param name="Partition">Null if the client has no topology.</param>
    private sealed record Part(ushort? Partition, int[] Places);
}
