using KvStore.Core.Node.Runtime;

namespace KvStore.Tests.Node;

/// <summary>A node's log that keeps the warnings.</summary>
internal sealed class NodeNotes : INodeLog
{
    public List<string> Warnings { get; } = [];

    public void Info(string message)
    {
    }

    public void Warn(string message) => Warnings.Add(message);
}
