using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas.Log;

/// <summary>The last entry of a log.</summary>
/// <param name="Ticks">Its hybrid clock ticks.</param>
internal readonly record struct LogEnd(Term Term, LogIndex Index, ulong Ticks)
{
    public static LogEnd Of(in AppliedState state) => new(state.Term, state.Index, state.LogTime);

    public static LogEnd Of(LocalReplica held)
    {
        var seen = held.Status.Read();
        return new(seen.LastTerm, seen.LastIndex, Math.Max(held.Status.LogTicks, held.Store.Applied.LogTime));
    }

    /// <summary>Whether this log is more up to date than another (Ongaro's thesis, section 3.6.1).</summary>
    public bool IsAfter(LogEnd other) => Term != other.Term ? Term > other.Term : Index > other.Index;
}
