using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// The times (ns since boot) of this node's steps of a request, with 0 for a step that it did not take. <see cref="NodeTimes"/> defines the steps.
/// </summary>
/// <param name="Id">Names the request for other nodes.</param>
/// <param name="PassedTo">The node to which the request was forwarded, or none if this node executed it.</param>
internal readonly record struct RequestTimes(
    TimesRequest Id, NodeId PassedTo, long ArrivedNs, long RoutedNs, long BegunNs, long ConfirmedNs, long AnsweredNs)
{
    public NodeTimes Seen(NodeId self, long nowNs) => new()
    {
        Node = self.Value,
        PassedTo = PassedTo.Value,
        Arrived = Ago(ArrivedNs, nowNs),
        Routed = Ago(RoutedNs, nowNs),
        Begun = Ago(BegunNs, nowNs),
        Confirmed = Ago(ConfirmedNs, nowNs),
        Answered = Ago(AnsweredNs, nowNs),
    };

    /// <summary>Returns the age of a step in microseconds. It is 0 only for a step that was not taken.</summary>
    public static uint Ago(long ns, long nowNs) => ns == 0 ? 0 : (uint)Math.Clamp((nowNs - ns) / 1000, 1, uint.MaxValue);
}
