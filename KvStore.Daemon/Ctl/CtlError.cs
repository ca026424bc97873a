using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl;

/// <summary>Gives errors the advice and the text of kvctl.</summary>
internal static class CtlError
{
    public static RequestError Of(KvException e, bool isHalfDone = false) =>
        Of(e, isHalfDone ? Outcome.None : e.Outcome) with { IsHalfDone = isHalfDone };

    /// <summary>The error of one operation of a batch.</summary>
    public static RequestError Of(in WriteResult result) => Advised(RequestError.Of(result));

    /// <summary>Returns the error of a command that changes the cluster, or of its dry run.</summary>
    public static RequestError OfOrder(KvException e, bool isPlan = false)
    {
        var error = Of(e, isPlan ? Outcome.None : e.Outcome);
        if (error.Outcome != Outcome.Unknown) return error;
        var advice = e.Advice.Length > 0 ? e.Advice : "repeat the command: it resumes the change, or reports that it is already done";
        return error with { Retryable = true, Advice = advice };
    }

    /// <summary>Formats the error as text for standard error.</summary>
    public static string Text(byte[]? key, RequestError error, NodeNames names)
    {
        var text = new StringBuilder("kvctl: ");
        if (key is not null) text.Append($"{(key.Length > Limits.KeyBytes ? EscapedText.Shortened(KeyText.Display(key)) : KeyText.Display(key))}: ");
        text.Append($"{error.Code.Name()}: {error.Message}");
        if (ErrorDocument.OutcomeText(error) is { } outcome) text.Append($" (outcome: {outcome})");
        if (error.Missing.Count > 0)
            text.Append($"\n  missing: {string.Join(", ", error.Missing.Select(m => $"{names[m.Node]} ({m.Reason})"))}");
        if (error.Advice.Length > 0) text.Append($"\n  {error.Advice}");
        return text.ToString();
    }

    private static RequestError Of(KvException e, Outcome outcome) => Advised(RequestError.Of(e, outcome));

    private static RequestError Advised(RequestError error) => error with
    {
        Advice = error switch
        {
            { Code: KvError.InvalidRequest } when error.Message.EndsWith("an outcome per partition", StringComparison.Ordinal) =>
                "--per-partition asks for that",
            { Advice.Length: > 0 } => error.Advice,
            { Outcome: Outcome.Unknown } =>
                "the write may still take effect: read the key with 'kvctl get --quorum' before repeating it",
            _ => error.Code.Advice(),
        },
    };
}
