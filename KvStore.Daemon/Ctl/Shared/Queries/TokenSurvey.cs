using KvStore.Core.Health;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>The tokens and their current connections. Each node knows only its own clients, so all nodes are queried.</summary>
/// <param name="Known">As one node says.</param>
/// <param name="Uses">The connections per token, summed over the nodes that answered.</param>
/// <param name="Silent">The names of the others.</param>
internal sealed record TokenSurvey(TokensReply Known, IReadOnlyDictionary<string, TokenUse> Uses, IReadOnlyList<string> Silent)
{
    private const int SpreadPolls = 50;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_spreadPause = TimeSpan.FromMilliseconds(50);

    /// <exception cref="KvException">No node answers, or none that may.</exception>
    public static async Task<TokenSurvey> AskAsync(KvClient client, CancellationToken interrupted)
    {
        var known = await client.Admin.TokensAsync(cancellation: interrupted);
        var topology = await client.Admin.TopologyAsync(cancellation: interrupted);
        var replies = await EachNode.AskAsync(
            topology, address => client.Admin.TokensAsync(address, s_timeout, interrupted), isFatal: _ => false);
        var answers = topology.Members.Zip(replies, (member, reply) => (member.Name, Reply: reply)).ToList();
        var uses = answers.SelectMany(answer => answer.Reply?.Uses ?? []).GroupBy(use => use.Name)
            .ToDictionary(same => same.Key, same => new TokenUse(same.Key, (uint)same.Sum(use => use.Connections), (uint)same.Sum(use => use.Outdated)));
        return new TokenSurvey(known, uses, [.. answers.Where(answer => answer.Reply is null).Select(answer => answer.Name)]);
    }

    /// <summary>
    /// Waits, for a limited time, until all reachable nodes know of a change. A node that does not know it yet could refuse a new secret, or accept an old one.
    /// </summary>
    /// <param name="knows">Whether this is the answer of a node that knows.</param>
    /// <returns>False if a node that answers may still not know.</returns>
    public static Task<bool> SpreadAsync(KvClient client, Func<TokensReply, bool> knows, CancellationToken interrupted) =>
        SpreadAsync(client, FrameType.Tokens, body => knows(TokensReply.Decode(body)), interrupted);

    /// <summary>The same for any change that the reply to a request without a body shows.</summary>
    public static async Task<bool> SpreadAsync(KvClient client, FrameType request, Func<ReadOnlySpan<byte>, bool> knows, CancellationToken interrupted)
    {
        try
        {
            var topology = await client.Admin.TopologyAsync(cancellation: interrupted);
            for (var left = SpreadPolls; left > 0; left--)
            {
                var answers = topology.Members
                    .Select(member => client.AskAsync(member.Address, new OtherRequest(request), knows, s_timeout, interrupted).AsTask()).ToList();
                await Task.WhenAll((IEnumerable<Task>)answers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (answers.TrueForAll(answer => !answer.IsCompletedSuccessfully || answer.Result)) return true;
                await Task.Delay(s_spreadPause, interrupted);
            }
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            // The change is made, and only the waiting ends.
        }

        return false;
    }

    /// <summary>Returns the connections of a token. This is a lower bound if some nodes did not answer.</summary>
    public TokenUse UseOf(AccessToken token) => Uses.GetValueOrDefault(token.Name) ?? new TokenUse(token.Name, 0, 0);

    /// <exception cref="KvException">There is none.</exception>
    public AccessToken Find(string name) => Known.Tokens.FirstOrDefault(token => token.Name == name)
        ?? throw new KvException(KvError.NotFound, $"no token is called {name}", Outcome.NotApplied) { Advice = "'sudo kvctl token list' lists the tokens" };

    /// <summary>Before an old secret or key ends, its clients should have the new one.</summary>
    /// <exception cref="KvException">Some clients still use the old one, or a node did not respond.</exception>
    public void RequireNoOutdated(IEnumerable<AccessToken> tokens)
    {
        if (Silent.Count > 0) throw Early($"{Spoken.And(Silent)} did not respond, so clients may still use an old connection string there");
        var late = tokens.Select(UseOf).Where(use => use.Outdated > 0).Select(use => $"{use.Name} ({use.Outdated})").ToList();
        if (late.Count > 0) throw Early($"clients are still connected with an old connection string: {string.Join(", ", late)}");

        static KvException Early(string why) => new(KvError.ConditionFailed, why, Outcome.NotApplied)
        {
            Advice = "give the clients the new connection string first. To disconnect them instead, add --force",
        };
    }
}
