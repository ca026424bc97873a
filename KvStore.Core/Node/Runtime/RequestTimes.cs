using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Runtime;

/// <summary>When this node did its part of a request: nanoseconds since boot, 0 = it did not do this. <see cref="NodeTimes"/> says what each time is.</summary>
/// <param name="Id">Names the request for other nodes.</param>
/// <param name="PassedTo">None if this node did it.</param>
internal readonly record struct RequestTimes(TimesRequest Id, NodeId PassedTo, long ArrivedNs, long RoutedNs, long BegunNs, long ConfirmedNs, long AnsweredNs)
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

    /// <summary>In microseconds, and never 0, which means "not at all".</summary>
    public static uint Ago(long ns, long nowNs) => ns == 0 ? 0 : (uint)Math.Clamp((nowNs - ns) / 1000, 1, uint.MaxValue);
}
