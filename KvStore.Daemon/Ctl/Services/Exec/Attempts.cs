using KvStore.Protocol.Links;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>How an attempt with new values has failed.</summary>
/// <param name="Brief">For a report.</param>
/// <param name="Sentence">The same for the log.</param>
/// <param name="Changed">The names of the variables that differ from the good ones. Empty if there are none.</param>
/// <param name="Served">How long the trial had lasted.</param>
internal sealed record Failure(string Brief, string Sentence, ValueSet Values, string Changed, TimeSpan Served);

/// <summary>Decides how often and when one set of variables is tried. It takes the time as a parameter.</summary>
/// <param name="jitter">Hosts that have failed together should not retry together.</param>
internal sealed class Attempts(Random jitter)
{
    private const int Allowed = 2;
    private const int ShortestPauseMs = 3_000;
    private const int LongestPauseMs = 10_000;

    /// <summary>Each attempt stops the command, and a job may rewrite a key every second.</summary>
    private static readonly Backoff s_rewritePauses = new(TimeSpan.FromSeconds(5), TimeSpan.FromMinutes(10));

    private int _failures;
    private TimeSpan _earliest;

    /// <summary>The last failure, until a trial is passed.</summary>
    public Failure? Last { get; private set; }

    /// <summary>Whether the good values replace these.</summary>
    public bool IsSetAside { get; private set; }

    /// <summary>When the next attempt may begin. Null if none is waiting.</summary>
    public TimeSpan? Due { get; private set; }

    /// <summary>Whether the good values have crashed, too, so that the change is probably not the cause.</summary>
    public bool HasCopyFailed { get; set; }

    public bool AwaitsSecond => Due is not null && _failures < Allowed;

    public bool IsRejected => IsSetAside && Due is null;

    /// <param name="isCrash">Only a crash may have another cause that a restart removes.</param>
    public void OnFailure(Failure failure, bool isCrash, bool hasGoodValues, TimeSpan now)
    {
        _failures = Math.Max(_failures + 1, isCrash ? 0 : Allowed);
        _earliest = now + (_failures < Allowed
            ? TimeSpan.FromMilliseconds(jitter.Next(ShortestPauseMs, LongestPauseMs))
            : s_rewritePauses.After(_failures - Allowed));
        (Last, IsSetAside, Due) = (failure, hasGoodValues, hasGoodValues && _failures < Allowed ? _earliest : null);
    }

    /// <summary>The count stays, because the command may still crash late.</summary>
    public void OnPassed() => (Last, HasCopyFailed) = (null, false);

    /// <summary>A client has written the values again, so they get another attempt.</summary>
    public void OnRewrite() => Due = _earliest;

    public void Advance(TimeSpan now)
    {
        if (now >= Due) (IsSetAside, Due) = (false, null);
    }
}
