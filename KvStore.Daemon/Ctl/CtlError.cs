using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl;

/// <summary>The failure of a request, or of its part for one key: what is printed, and the exit status.</summary>
internal sealed record CtlError(KvError Code, string Message, Outcome Outcome)
{
    public bool Retryable { get; init; } = Code.IsRetryable();

    public string Advice { get; init; } = "";

    public IReadOnlyList<MissingNode> Missing { get; init; } = [];

    /// <summary>The current revision after a failed condition. None means that the key does not exist, and null that the server did not report it.</summary>
    public WireRevision? Current { get; init; }

    /// <summary>A command with many writes has ended after some of them. None of the outcomes would be true of it.</summary>
    public bool IsHalfDone { get; init; }

    public static CtlError Of(KvException e, bool isHalfDone = false) => Of(e, isHalfDone ? Outcome.None : e.Outcome) with { IsHalfDone = isHalfDone };

    /// <summary>Returns the error of a command that changes the cluster, or of its dry run.</summary>
    public static CtlError OfOrder(KvException e, bool isPlan = false)
    {
        var error = Of(e, isPlan ? Outcome.None : e.Outcome);
        if (error.Outcome != Outcome.Unknown) return error;
        var advice = e.Advice.Length > 0 ? e.Advice : "repeat the command: it resumes the change, or reports that it is already done";
        return error with { Retryable = true, Advice = advice };
    }

    /// <summary>The error of one operation of a batch.</summary>
    public static CtlError Of(in WriteResult result) => new(result.Error, result.Message ?? "", result.Outcome)
    {
        Retryable = result.Retryable,
        Advice = AdviceFor(result.Error, result.Message ?? "", result.FailedHere ? result.Revision : null) ?? AdviceFor(result.Error, result.Outcome),
        Missing = result.Missing ?? [],
        Current = result.FailedHere ? result.Revision : null,
    };

    /// <summary>The exit status. The outcome decides before the error's name does.</summary>
    public int ExitCode => Code switch
    {
        KvError.Cancelled => Ctl.ExitCode.Interrupted,
        _ when IsHalfDone => Ctl.ExitCode.Partial,
        _ when Outcome == Outcome.Unknown => Ctl.ExitCode.OutcomeUnknown,
        KvError.Unauthorized => Ctl.ExitCode.Unauthorized,
        KvError.ConditionFailed or KvError.LeaseGone or KvError.NotANumber => Ctl.ExitCode.ConditionFailed,
        KvError.NotFound => Ctl.ExitCode.Usage,
        KvError.Unreachable => Ctl.ExitCode.Unreachable,
        _ when Outcome == Outcome.NotApplied => Ctl.ExitCode.Refused,
        KvError.ConnectionLost or KvError.ProtocolViolation or KvError.BadFile => Ctl.ExitCode.Unclassified,
        _ => Ctl.ExitCode.Refused,
    };

    private static CtlError Of(KvException e, Outcome outcome) => new(e.Code, e.Message, outcome)
    {
        Retryable = e.Retryable,
        Advice = AdviceFor(e.Code, e.Message, e.CurrentRevision) ?? (e.Advice.Length > 0 ? e.Advice : AdviceFor(e.Code, outcome)),
        Missing = e.Missing,
        Current = e.CurrentRevision,
    };

    /// <summary>Returns null unless the advice that goes with the code would mislead in this case.</summary>
    private static string? AdviceFor(KvError code, string message, WireRevision? current) => code switch
    {
        KvError.ConditionFailed when current is { IsNone: true } => "the condition needs a key that exists: check its name, or write without the condition",
        KvError.InvalidRequest when message.EndsWith("an outcome per partition", StringComparison.Ordinal) => "--per-partition asks for that",
        KvError.NotANumber when message.Contains("overflow", StringComparison.Ordinal) => "add an amount nearer to 0, or reset the counter with a put",
        _ => null,
    };

    /// <summary>Returns the default advice, for errors that the server sent without any.</summary>
    private static string AdviceFor(KvError code, Outcome outcome) =>
        outcome == Outcome.Unknown ? "the write may still take effect: read the key with 'kvctl get --quorum' before repeating it" : code.Advice();
}
