using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The failure of a request, or of its part for one key. kvctl and the HTTP API each add their own advice.</summary>
internal sealed record RequestError(KvError Code, string Message, Outcome Outcome)
{
    public bool Retryable { get; init; } = Code.IsRetryable();

    public string Advice { get; init; } = "";

    public IReadOnlyList<MissingNode> Missing { get; init; } = [];

    /// <summary>The current revision after a failed condition. None means that the key does not exist, and null that the server did not report it.</summary>
    public WireRevision? Current { get; init; }

    /// <summary>A command with many writes has ended after some of them. None of the outcomes would be true of it.</summary>
    public bool IsHalfDone { get; init; }

    /// <summary>The error of one operation of a batch.</summary>
    public static RequestError Of(in WriteResult result) => new(result.Error, result.Message ?? "", result.Outcome)
    {
        Retryable = result.Retryable,
        Advice = AdviceFor(result.Error, result.Message ?? "", result.FailedHere ? result.Revision : null) ?? "",
        Missing = result.Missing ?? [],
        Current = result.FailedHere ? result.Revision : null,
    };

    public static RequestError Of(KvException e, Outcome outcome) => new(e.Code, e.Message, outcome)
    {
        Retryable = e.Retryable,
        Advice = AdviceFor(e.Code, e.Message, e.CurrentRevision) ?? e.Advice,
        Missing = e.Missing,
        Current = e.CurrentRevision,
    };

    /// <summary>Returns null unless the advice that goes with the code would mislead in this case.</summary>
    private static string? AdviceFor(KvError code, string message, WireRevision? current) => code switch
    {
        KvError.ConditionFailed when current is { IsNone: true } => "the condition needs a key that exists: check its name, or write without the condition",
        KvError.NotANumber when message.Contains("overflow", StringComparison.Ordinal) => "add an amount nearer to 0, or reset the counter with a put",
        _ => null,
    };
}
