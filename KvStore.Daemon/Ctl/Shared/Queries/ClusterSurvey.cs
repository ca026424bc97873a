using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>Queries the status of every member.</summary>
internal static class ClusterSurvey
{
    /// <summary>A member that is silent for this long is shown as not reachable; the others are not held up by it.</summary>
    private static readonly TimeSpan s_maxTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The minimum total time for a member that may be alive. It may be far away, its DNS may be slow, or this process may have been starved of CPU.
    /// </summary>
    private static readonly TimeSpan s_minTotal = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan s_mergePause = TimeSpan.FromMilliseconds(500);
    private const int MergePauses = 60;

    /// <exception cref="KvException">The node that is asked for the topology does not answer.</exception>
    public static Task<ClusterHealth> AskAsync(KvClient client, CtlContext context) => AskAsync(client, context, context.Interrupted);

    /// <exception cref="KvException">The node that is asked for the topology does not answer.</exception>
    public static Task<ClusterHealth> AskAsync(KvClient client, CtlContext context, CancellationToken interrupted) =>
        AskAsync(client, context.Settings.Timeout < s_maxTimeout ? context.Settings.Timeout : s_maxTimeout, interrupted, context.Settings.Timeout);

    /// <param name="timeout">The timeout per member in the first round. It doubles with each round.</param>
    /// <param name="total">No round begins after this time, or after five seconds if that is longer.</param>
    /// <exception cref="KvException">The node that is asked for the topology does not answer.</exception>
    public static async Task<ClusterHealth> AskAsync(KvClient client, TimeSpan timeout, CancellationToken interrupted, TimeSpan total = default)
    {
        var topology = await client.Admin.TopologyAsync(cancellation: interrupted);
        for (var spent = timeout; ; timeout *= 2, spent += timeout)
        {
            var round = await Task.WhenAll(topology.Members.Select(member => AskAsync(client, member, timeout, interrupted)));
            MemberAnswer[] answers = [.. round.Select(one => one.Answer)];
            var isWorthAnother = Array.Exists(round, one => one.HasTimedOut && MayBeAlive(one.Answer.Member, answers));
            if (!isWorthAnother || (spent >= total && spent >= s_minTotal)) return new ClusterHealth(topology, answers);
        }
    }

    /// <summary>Asks only the primaries, and only once, so a member that is down causes no delay.</summary>
    /// <exception cref="KvException">The node that is asked for the topology does not answer.</exception>
    public static async Task<ClusterHealth> AskPrimariesAsync(KvClient client, CancellationToken interrupted)
    {
        var topology = await client.Admin.TopologyAsync(cancellation: interrupted);
        return new ClusterHealth(topology, await Task.WhenAll(topology.Members.Select(AnswerOfAsync)));

        async Task<MemberAnswer> AnswerOfAsync(TopologyMember member) => topology.Leaders.Contains(member.Node)
            ? (await AskAsync(client, member, s_maxTimeout, interrupted)).Answer
            : new MemberAnswer(member, Status: null);
    }

    /// <summary>
    /// Waits until unmerged fast writes are merged, because an export would miss them. That takes seconds if their node reaches the others. Prints a warning if
    /// they stay unmerged.
    /// </summary>
    public static async Task AwaitMergesAsync(KvClient client, CtlContext context)
    {
        try
        {
            for (var left = MergePauses; ; left--)
            {
                var alone = (await AskAsync(client, context)).Members.Where(member => member.Status is { DetachedWrites: > 0 } or { State: NodeState.Starting })
                    .ToList();
                if (alone.Count == 0) return;
                if (left == 0)
                {
                    foreach (var member in alone)
                        context.Say($"kvctl: fast writes that only {member.Member.Name} has are not merged yet, so the output lacks them");
                    return;
                }

                await Task.Delay(s_mergePause, context.Streams.Time, context.Interrupted);
            }
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            // The export that follows will report the error.
        }
    }

    /// <exception cref="KvException">No member has this name.</exception>
    public static TopologyMember Find(TopologyReply topology, string name) => topology.Members.FirstOrDefault(member => member.Name == name)
        ?? throw new KvException(
            KvError.NotFound, $"no member is called {name}. There are {string.Join(", ", topology.Members.Select(member => member.Name))}");

    /// <summary>One node has just said who the members are, so at least one is alive even if none answers.</summary>
    private static bool MayBeAlive(TopologyMember member, MemberAnswer[] answers) => Array.TrueForAll(answers, answer => answer.Status is null)
        || Array.Exists(answers, answer => answer.Status?.Peers.Any(view => view.Node == member.Node && view.IsHeard) == true);

    private static async Task<(MemberAnswer Answer, bool HasTimedOut)> AskAsync(
        KvClient client, TopologyMember member, TimeSpan timeout, CancellationToken interrupted)
    {
        var start = Stopwatch.GetTimestamp();
        try
        {
            return (new MemberAnswer(member, await client.Admin.StatusAsync(member.Address, timeout, interrupted)), false);
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            // The client's clock is coarser than this one.
            var hasTimedOut = Stopwatch.GetElapsedTime(start) >= 0.9 * timeout;
            return (new MemberAnswer(member, Status: null, e.Message, IsFull: e.Code == KvError.Overloaded, HasOtherKey: e.HasOtherKey), hasTimedOut);
        }
    }
}
