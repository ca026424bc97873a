using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl;

/// <summary>What kvctl's exit status says. Scripts depend on the numbers: they are added to, never changed.</summary>
internal static class ExitCode
{
    /// <summary>Done at the requested level.</summary>
    public const int Done = 0;

    public const int Unclassified = 1;

    /// <summary>The command line is wrong, or names a node or an operation that does not exist. Nothing has changed.</summary>
    public const int Usage = 2;

    public const int NotFound = 3;

    public const int ConditionFailed = 4;

    /// <summary>Refused, and definitely without effect.</summary>
    public const int Refused = 5;

    /// <summary>A write, or a change of the cluster, whose outcome is not known: it may still take effect.</summary>
    public const int OutcomeUnknown = 6;

    /// <summary>Authentication, authorisation or TLS.</summary>
    public const int Unauthorized = 7;

    /// <summary>No node could be reached and nothing was sent.</summary>
    public const int Unreachable = 8;

    /// <summary>An operator cancelled the operation that was waited for.</summary>
    public const int Cancelled = 9;

    /// <summary>Several results that differ, a command that ended after some of its writes, or a cluster that is not healthy.</summary>
    public const int Partial = 10;

    /// <summary>The lock was lost while its command ran.</summary>
    public const int LockLost = 11;

    /// <summary>The command after `--` exists, but cannot be run.</summary>
    public const int CannotRun = 126;

    public const int CommandNotFound = 127;

    public const int Interrupted = 130;

    /// <summary>No status: kvctl dies of the SIGINT or SIGTERM that interrupted it. systemd takes that for a clean stop, and 130 for a failure.</summary>
    public const int ByInterruption = int.MinValue;

    public static HelpSection Help { get; } = new(
        "Exit status",
        [
            new("0", "success, at the requested consistency"), new("1", "other error"), new("2", "invalid command line, or no such node or operation"),
            new("3", "key or conflict not found"), new("4", "condition failed, lock not acquired, lease gone, or counter not a number"),
            new("5", "request refused, and definitely not applied"),
            new("6", "outcome unknown: the write or change may still take effect"), new("7", "authentication or authorization failed"),
            new("8", "no node reachable; nothing was sent"),
            new("9", "the operation was cancelled"),
            new("10", "partial result: outcomes differ between keys, only some records were written, or the cluster is not healthy"),
            new("11", "the lock was lost while CMD ran"), new("126", "CMD cannot be run"), new("127", "CMD was not found"), new("130", "interrupted"),
        ]);

    /// <summary>The exit status. The outcome decides before the error's name does.</summary>
    public static int Of(RequestError error) => error.Code switch
    {
        KvError.Cancelled => Interrupted,
        _ when error.IsHalfDone => Partial,
        _ when error.Outcome == Outcome.Unknown => OutcomeUnknown,
        KvError.Unauthorized => Unauthorized,
        KvError.ConditionFailed or KvError.LeaseGone or KvError.NotANumber => ConditionFailed,
        KvError.NotFound => Usage,
        KvError.Unreachable => Unreachable,
        _ when error.Outcome == Outcome.NotApplied => Refused,
        KvError.ConnectionLost or KvError.ProtocolViolation or KvError.BadFile => Unclassified,
        _ => Refused,
    };

    /// <summary>The exit status of a write of keys, where only a key can be missing.</summary>
    public static int OfWrite(RequestError error) => error.Code == KvError.NotFound ? NotFound : Of(error);

    /// <summary>No status: kvctl dies of this signal.</summary>
    public static int BySignal(int signal) => -signal;

    /// <summary>Combines the status so far with that of the next result: returns their common status, or <see cref="Partial"/> if they differ.</summary>
    public static int Combine(int? soFar, int next) => soFar is null || soFar == next ? next : Partial;
}
