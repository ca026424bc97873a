using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation;

/// <summary>An observer that ignores all events.</summary>
internal sealed class DeafObserver : INodeObserver
{
    public void OnRequest(RequestKind kind, bool majority, KvError error, Outcome outcome, long durationNs)
    {
    }

    public void OnSync(long durationNs, int records, int bytes)
    {
    }
}
