using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Joining;

/// <summary>
/// What a node has found at the addresses of cluster.members. The answers are not authenticated, so they only decide which nodes it applies to.
/// </summary>
/// <param name="Self">The addresses at which this process answers.</param>
/// <param name="Members">The addresses of nodes that belong to a cluster.</param>
/// <param name="Empty">The other nodes that belong to none, with their boot numbers.</param>
/// <param name="Silent">The addresses at which no node answers, each with the reason.</param>
internal sealed record Discovery(
    IReadOnlyList<string> Self, IReadOnlyList<string> Members, IReadOnlyList<(string Address, ulong Boot)> Empty,
    IReadOnlyList<(string Address, string Reason)> Silent)
{
    /// <summary>Probes all addresses at once.</summary>
    /// <param name="own">The handshake of this process, with its incarnation and boot number.</param>
    public static async Task<Discovery> RunAsync(IReadOnlyList<string> addresses, Hello own, MemberClient client, CancellationToken stop)
    {
        // A probe needs some incarnation. The clones of one image share theirs, and would report each other as copies of a member.
        var hello = own with { Incarnation = own.BootId, BootId = 0 };
        var answers = await Task.WhenAll(addresses.Select(ProbeAsync));
        var others = answers.Where(answer => answer.Ack is not null && !IsOwn(answer.Ack)).ToList();
        return new Discovery(
            [.. answers.Where(answer => IsOwn(answer.Ack)).Select(answer => answer.Address)],
            [.. others.Where(answer => answer.Ack!.ClusterId != 0).Select(answer => answer.Address)],
            [.. others.Where(answer => answer.Ack!.ClusterId == 0).Select(answer => (answer.Address, answer.Ack!.BootId))],
            [.. answers.Where(answer => answer.Ack is null).Select(answer => (answer.Address, answer.Reason))]);

        bool IsOwn(HelloAck? ack) => ack?.Incarnation == own.Incarnation && ack.BootId == own.BootId;

        async Task<(string Address, HelloAck? Ack, string Reason)> ProbeAsync(string address)
        {
            try
            {
                return (address, await client.ProbeAsync(address, hello, credentials: null, stop), "");
            }
            catch (KvException failure)
            {
                return (address, null, failure.Message);
            }
        }
    }
}
