using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>Finds what a rollback may undo in a manual history: the changes after the last write of a program.</summary>
internal static class ManualChanges
{
    /// <summary>Returns those changes as a history without gaps, in which the program's record has always been there.</summary>
    /// <param name="point">Null undoes the last change.</param>
    /// <exception cref="KvException">The rollback would change what a program has written.</exception>
    public static KeyHistory Undoable(KeyHistory history, HistoryPoint? point)
    {
        if (!history.IsManual) return history;
        var key = KeyText.Display(history.Key.Span);
        var changes = history.Changes.ToList();
        var gap = changes.FindLastIndex(change => change.Kind == RecordedChangeKind.Baseline);
        if (changes.Count == 0 || (gap == 0 && changes.Count == 1))
        {
            throw new KvException(KvError.NotFound, $"no manual change of '{key}' is recorded, and those of programs have no history")
            {
                Advice = KeyHistoryReader.EnableAdvice,
            };
        }

        if (gap < 0) return history;
        var isBeforeGap = point?.Version is { } version && changes[..gap].Exists(change => change.Revision.VersionText == version);
        if (gap == changes.Count - 1 || isBeforeGap)
        {
            throw HistoryPoint.Refusal(
                $"a program has written '{key}' since, and a rollback leaves that write as it is",
                "'kvctl history show KEY' lists the revisions, and 'kvctl get KEY --at REVISION' prints a value to put again");
        }

        var before = changes[gap] with { TimeMs = 0, LogMs = 0 };
        return history with { CompleteSinceMs = 0, Changes = [before, .. changes[(gap + 1)..]] };
    }
}
