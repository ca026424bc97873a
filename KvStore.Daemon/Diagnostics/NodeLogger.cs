using KvStore.Core.Node.Runtime;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Diagnostics;

/// <summary>Writes the node's messages to the log of the process.</summary>
internal sealed class NodeLogger(ILogger log) : INodeLog
{
    public void Info(string message) => log.LogInformation(CountedLog.AnyMessage, message);

    public void Warn(string message) => log.LogWarning(CountedLog.AnyMessage, message);
}
