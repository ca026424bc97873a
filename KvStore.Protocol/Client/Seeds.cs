using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>The first contact with a cluster, through the endpoints that the client was given.</summary>
internal static class Seeds
{
    /// <summary>
    /// The attempts at an endpoint that closes without a byte. It is probably a proxy without a backend. But an evicted
    /// handshake gets no byte either, and a proxy can lose it.
    /// </summary>
    private const int SilentAttempts = 4;

    /// <summary>
    /// Tries the endpoints in their order, until one answers. A busy node closes handshakes, so such an endpoint is
    /// tried again until the timeout.
    /// </summary>
    /// <exception cref="KvException">None has answered.</exception>
    public static async Task ReachAnyAsync(IReadOnlyList<NodeChannel> seeds, TimeSpan timeout, CancellationToken cancellation)
    {
        var (failures, deadline) = (new KvException[seeds.Count], Deadline.After(timeout));
        var (left, busy) = (Enumerable.Range(0, seeds.Count).ToList(), new HashSet<int>());
        for (var attempt = 1; ; attempt++)
        {
            foreach (var place in left)
            {
                var (seed, limit) = (seeds[place], failures[place] is null ? Deadline.After(timeout) : deadline);
                var (connection, failure) = await seed.ConnectAsync(limit, cancellation).ConfigureAwait(false);

                // An earlier endpoint may have connected meanwhile, after a slow DNS lookup.
                if (connection is not null || seeds.Any(channel => channel.HasOpenConnection)) return;
                failures[place] = failure
                    ?? new KvException(KvError.Unreachable, $"{seed.Address}: the connection closed at once");
            }

            busy.UnionWith(left.Where(place => failures[place].IsNodeBusy));
            left.RemoveAll(place =>
                !failures[place].WasClosedEarly || (attempt >= SilentAttempts && !busy.Contains(place)));
            var pauseMs = left.Select(place => seeds[place].BackoffMs + 1).DefaultIfEmpty().Max();
            var isRefused = failures.Any(failure => failure is { Code: not KvError.Unreachable, Retryable: false });
            if (left.Count == 0 || isRefused || pauseMs >= deadline.RemainingMs) throw Combine([.. failures]);
            await Task.Delay((int)pauseMs, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellation.IsCancellationRequested)
                throw new KvException(KvError.Cancelled, "cancelled while connecting");
        }
    }

    /// <summary>Returns why the last attempts to connect have failed, or null if none has. A request that meets a back-off does not learn the cause.</summary>
    public static KvException? LastFailureOf(IReadOnlyList<NodeChannel> seeds) =>
        seeds.Select(seed => seed.LastFailure?.As(Outcome.None)).OfType<KvException>().ToList() is [_, ..] failures ? Combine(failures) : null;

    private static KvException Combine(List<KvException> failures)
    {
        // A refusal says more than a timeout.
        var main = failures.Find(failure => failure.Code != KvError.Unreachable) ?? failures[0];
        return failures.Count == 1 ? main
            : new KvException(main.Code, string.Join("; ", failures.Select(failure => failure.Message).Distinct()))
            {
                Advice = main.Advice,
                Retryable = main.Retryable,
            };
    }
}
