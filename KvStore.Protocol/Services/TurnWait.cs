namespace KvStore.Protocol.Services;

/// <summary>
/// The reason of a service that waits for its turn. A reader shows the remedy only if the rollout has halted.
/// </summary>
/// <param name="Host">The host that has the turn.</param>
/// <param name="Remedy">The command that frees the turn.</param>
internal sealed record TurnWait(string Host, string Remedy)
{
    public const string Waiting = "waiting for its turn";

    private const string BeforeHost = $"{Waiting}, which ", AfterHost = " has",
        BeforeRemedy = "; if that host is lost, run on a node: ";

    public string Detail => BeforeHost + Host + AfterHost;

    public static TurnWait? Of(ServiceReport report) =>
        report.Has(ServiceMarks.AwaitsTurn) && report.Reason.StartsWith(BeforeHost, StringComparison.Ordinal)
        && report.Reason[BeforeHost.Length..].Split(AfterHost + BeforeRemedy, 2) is [var host, var remedy]
            ? new(host, remedy)
            : null;

    public override string ToString() => Detail + BeforeRemedy + Remedy;
}
