using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>Sends one request to all members at once.</summary>
internal static class EachNode
{
    /// <summary>Returns the replies in the order of the members. A node that does not answer has null.</summary>
    /// <param name="ask">Asks the node at an address.</param>
    /// <param name="isFatal">Whether a node's error ends the command. By default, a refused token does.</param>
    public static Task<T?[]> AskAsync<T>(
        TopologyReply topology, Func<string, ValueTask<T>> ask, Func<KvError, bool>? isFatal = null) where T : class
    {
        isFatal ??= error => error == KvError.Unauthorized;
        return Task.WhenAll(topology.Members.Select(async member =>
        {
            try
            {
                return await ask(member.Address);
            }
            catch (KvException e) when (e.Code != KvError.Cancelled && !isFatal(e.Code))
            {
                return null;
            }
        }));
    }
}
