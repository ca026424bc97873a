using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>An error that a read was answered with.</summary>
/// <param name="Read">A description of the read.</param>
/// <param name="Outcome">None, because reads have no effect.</param>
internal readonly record struct ObservedReadError(string Read, KvError Error, Outcome Outcome, long InvokedNs = 0, int TimeoutMs = 0);
