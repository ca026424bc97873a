using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Says whether the history can keep what a command deletes under a prefix, and which rollback undoes it.</summary>
/// <param name="before">The policies and the cluster's clock before the first write. Null if they are unknown.</param>
internal sealed class UndoHint(byte[] prefix, KeyHistoryReply? before)
{
    /// <summary>About what a key and its changes take in a history, beside the key and the value.</summary>
    private const int KeyBytes = 400;

    private readonly Lock _gate = new();
    private long _firstMs = long.MaxValue;

    public bool IsRecorded => before is { ClockMs: > 0 } && before.Policies.Find(prefix) is not null;

    /// <summary>A line with the command. Empty if nothing was written, or recorded.</summary>
    public string Text
    {
        get
        {
            if (!IsRecorded || _firstMs == long.MaxValue) return "";

            // Take the earlier time: the clocks of primaries differ a little, and a revision may be ahead of them all.
            var time = DocumentWriter.MomentText(Math.Min(before!.ClockMs, _firstMs - 1));
            return "The next command also undoes later changes under the prefix. With --plan, it only lists them.\n"
                + $"To undo: kvctl rollback --prefix {KeyEncoding.ForShell(prefix)} --to {time}\n";
        }
    }

    /// <summary>Notes a write that was applied. Any thread.</summary>
    public void Note(in WriteResult write)
    {
        lock (_gate) _firstMs = Math.Min(_firstMs, write.Revision.WallMs);
    }

    /// <summary>Returns a warning if a rollback may not bring all deleted records back, or null.</summary>
    /// <param name="bytes">The size of the keys and their values.</param>
    /// <param name="nodes">How many nodes can share the history.</param>
    public string? RiskOf(long keys, long bytes, long largestValue, int nodes)
    {
        if (!IsRecorded) return null;

        // The rollback needs as much room again.
        var room = before!.Room.Bytes / 2 * (KeyPartition.HasTag(prefix) ? 1 : nodes);
        var cause = bytes + (keys * KeyBytes) > room ? $"these keys take {HumanText.Bytes((ulong)bytes)}, which may be more than the history keeps"
            : largestValue > RecordedChange.MaxValueBytes ? $"the history keeps no value above {RecordedChange.MaxValueBytes >> 10} KiB"
            : null;
        return cause is null ? null : $"{cause}, so only a backup can bring all deleted keys back";
    }
}
