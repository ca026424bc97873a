using System.Text.RegularExpressions;
using KvStore.Core.Node.Runtime;
using Microsoft.Extensions.Logging;

namespace KvStore.Tests.Simulation.Hosts;

/// <summary>Writes a node's log, and the warnings and errors of the daemon around it, to the cluster's timeline.</summary>
internal sealed class SimLog(SimCluster cluster, SimHost host) : INodeLog, ILogger
{
    /// <summary>Matches n3, but not the end of a revision (7.318@1764000000123.0.n1).</summary>
    private static readonly Regex s_nodeNumber = new(@"(?<![\w.])n\d+\b");

    public void Info(string message)
    {
        // Operators know nodes by their names, so a number in the log would send them to the wrong host.
        if (s_nodeNumber.IsMatch(message)) throw new InvalidOperationException($"a node's number in the log: {message}");
        Add(message);
    }

    public void Warn(string message) => Info("WARN " + message);

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel)) Add($"WARN {formatter(state, exception)}{(exception is null ? "" : $": {exception}")}");
    }

    private void Add(string message) => cluster.Timeline.Add($"{cluster.World.NowNs / 1_000_000} ms {(host.Id == 0 ? host.Name : $"n{host.Id}")} {message}");
}
