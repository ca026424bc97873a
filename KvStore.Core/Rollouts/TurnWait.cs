using KvStore.Protocol.Services;

namespace KvStore.Core.Rollouts;

/// <summary>
/// The reason of a service that waits for its turn. A reader shows the remedy only if the rollout has halted.
/// </summary>
/// <param name="Host">The host that has the turn.</param>
/// <param name="Remedy">The command that frees the turn.</param>
internal sealed record TurnWait(string Host, string Remedy)
{
    public const string Waiting = "waiting for its turn";

    /// <summary>A sentence ends with the remedy after these words.</summary>
    public const string BeforeCommand = "run on a node: ";

    private const string BeforeHost = $"{Waiting}, which ", AfterHost = " has",
        BeforeRemedy = $"; if that host is lost, {BeforeCommand}";

    public string Detail => BeforeHost + Host + AfterHost;

    public static TurnWait? Of(ServiceReport report) => report.Has(ServiceMarks.AwaitsTurn) ? Of(report.Reason) : null;

    public static TurnWait? Of(string reason) => reason.StartsWith(BeforeHost, StringComparison.Ordinal)
        && reason[BeforeHost.Length..].Split(AfterHost + BeforeRemedy, 2) is [var host, var remedy]
            ? new(host, remedy)
            : null;

    public override string ToString() => Detail + BeforeRemedy + Remedy;
}
