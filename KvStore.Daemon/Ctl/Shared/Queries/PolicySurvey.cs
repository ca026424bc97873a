using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>The history policies as the partitions have applied them.</summary>
/// <param name="Policies">Each is complete since the latest time of any partition that can have its keys.</param>
/// <param name="Bytes">The size of all key histories. 0 unless the prefix was empty.</param>
internal sealed record PolicySurvey(IReadOnlyList<HistoryPolicy> Policies, ulong Bytes)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(25);

    public static async Task<PolicySurvey> AskAsync(KvClient client, byte[] prefix, CancellationToken cancellation)
    {
        var reader = await client.HistoryReaderAsync(cancellation);
        var pages = await reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Policies, prefix)).Select(step => step.Page).ToListAsync(cancellation);
        var newest = pages.MaxBy(page => page.Policies.Version)?.Policies.All ?? [];
        var all = pages.SelectMany(page => page.Policies.All).ToList();
        return new PolicySurvey(
            [.. newest.Select(policy => policy with { CompleteMs = all.Where(other => other.HasPrefix(policy.Prefix.Span)).Max(other => other.CompleteMs) })],
            (ulong)pages.Sum(page => (long)page.Bytes));
    }

    /// <summary>
    /// Returns the prefix and the limits of each policy but the manual one. It asks only one partition, and leaves out
    /// since when each history is complete.
    /// </summary>
    public static async Task<HistoryPolicies> RulesAsync(KvClient client, CancellationToken cancellation)
    {
        var reader = await client.HistoryReaderAsync(cancellation, includesManual: false);
        var (_, first) = await reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Policies, default)).FirstOrDefaultAsync(cancellation);
        return new HistoryPolicies(Array.ConvertAll(first?.Policies.All ?? [], policy => new HistoryPolicy(policy.Prefix, policy.Keep, policy.ForMs)));
    }

    /// <summary>Changes the policy of a prefix, and waits until each partition with such keys has applied that.</summary>
    /// <exception cref="KvException">The change was refused, or a partition has not applied it in time.</exception>
    public static async Task ChangeAsync(KvClient client, ChangeRequest change, byte[] prefix, TimeSpan timeout, CancellationToken cancellation)
    {
        var reader = await client.HistoryReaderAsync(cancellation);

        var version = (await client.Admin.ChangeAsync(change, cancellation: cancellation)).Version;
        var endMs = Environment.TickCount64 + (long)timeout.TotalMilliseconds;
        try
        {
            var request = new KeyHistoryRequest(HistoryScope.Policies, prefix);
            while (!await reader.PagesAsync(request).AllAsync(step => step.Page.Policies.Version >= version || Has(step.Page.Policies), cancellation))
            {
                if (Environment.TickCount64 > endMs) throw new KvException(KvError.DeadlineExceeded, "a primary has not logged it in time");
                await Task.Delay(s_pause, cancellation);
            }
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            throw new KvException(failure.Code, $"the policy is changed, but not all partitions have confirmed that: {failure.Message}", Outcome.Unknown)
            {
                Advice = "see 'kvctl cluster status'. Each partition follows as soon as it has a primary; repeat the command to wait for that",
            };
        }

        // A node that does not know the policy yet would leave out the authors of its clients.
        await TokenSurvey.SpreadAsync(client, FrameType.Topology, body => TopologyReply.Decode(body).Version >= version, cancellation);

        // A partition logs nothing for a topology whose policies it has already.
        bool Has(HistoryPolicies applied) => Array.Find(applied.All, policy => policy.HasPrefix(prefix)) is { } policy
            ? change is ChangeRequest.EnableHistory wanted && (wanted.Keep == 0 || wanted.Keep == policy.Keep)
                && (wanted.ForMs == 0 || wanted.ForMs == policy.ForMs) && wanted.IsManual == policy.IsManual
            : change is ChangeRequest.DisableHistory;
    }
}
