using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>The first contact with a cluster, through the endpoints that the client was given.</summary>
internal static class Seeds
{
    /// <summary>Tries each endpoint once, in their order, until one answers.</summary>
    /// <exception cref="KvException">None has answered.</exception>
    public static async Task ReachAnyAsync(IReadOnlyList<NodeChannel> seeds, TimeSpan timeout, CancellationToken cancellation)
    {
        var failures = new List<KvException>();
        foreach (var seed in seeds)
        {
            var (connection, failure) = await seed.ConnectAsync(Deadline.After(timeout), cancellation).ConfigureAwait(false);

            // An earlier endpoint may have connected meanwhile, after a slow DNS lookup.
            if (connection is not null || seeds.Any(channel => channel.HasOpenConnection)) return;
            failures.Add(failure ?? new KvException(KvError.Unreachable, $"{seed.Address}: the connection closed at once"));
        }

        throw Combine(failures);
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
