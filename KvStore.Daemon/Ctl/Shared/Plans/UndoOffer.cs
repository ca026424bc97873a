using System.Text;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Gives a command with many keys its id, says beforehand what no undo can bring back, and prints its undo.</summary>
internal sealed class UndoOffer
{
    /// <summary>A larger import or restore is a bulk load, which would push everything else out of the history.</summary>
    public const int MaxLoadBytes = 256 << 10;

    public const string AsProgram = "it writes as a program, as under 'lock' and 'exec'; KVCTL_MANUAL=true records it";

    /// <summary>About what a key and its changes take in a history, beside the key and the value.</summary>
    private const int KeyBytes = 400;

    private readonly byte[] _prefix;
    private readonly long _roomBytes;
    private readonly bool _hasRollback;

    /// <summary>Why the command has no undo. Null if it has one, or is a program's without a terminal.</summary>
    private readonly string? _lack;

    /// <param name="history">The policies under the prefix. Null if they are unknown.</param>
    /// <param name="keys">Each key that the command may write, once. Null for a bulk load.</param>
    public UndoOffer(
        CtlContext context, TopologyReply topology, byte[] prefix, KeyHistoryReply? history,
        IReadOnlyCollection<ReadOnlyMemory<byte>>? keys)
    {
        _prefix = prefix;
        _hasRollback = history?.Policies.Find(prefix) is { IsManual: false };

        // The undo needs as much room again.
        _roomBytes = history is not { ClockMs: > 0 } ? long.MaxValue
            : history.Room.Bytes / 2 * (KeyPartition.HasTag(prefix) ? 1 : topology.Members.Count);
        var stamped = context.Stamped(keys?.Count ?? 0);
        _lack = context.Settings.WriteOrigin.IsManual ? LackOf(stamped.Settings.WriteOrigin, topology.Level, history, keys)
            : context.Streams.ErrorIsTerminal ? AsProgram
            : null;
        Context = keys is null ? context.WritingAs(WriteOrigin.Program) : _lack is null ? stamped : context;
    }

    public static string LargeValue => $"the history keeps no value above {RecordedChange.MaxValueBytes >> 10} KiB";

    /// <summary>The command writes through a new connection of this context, because the id travels in the handshake.</summary>
    public CtlContext Context { get; }

    public ChangeStamp? Stamp => Context.Settings.WriteOrigin.Stamp;

    /// <summary>The warning for a command that overwrites or deletes records, if no history can bring them back.</summary>
    public string? Warning => _lack is null || _hasRollback ? null
        : $"this command has no undo, because {_lack}. Without a history, only a backup has the old values";

    /// <summary>Returns the <see cref="Warning"/>, or one about the size of the records that the command removes.</summary>
    /// <param name="bytes">The size of their keys and values.</param>
    public string? WarningFor(long keys, long bytes, long largestValue)
    {
        if (keys == 0) return null;
        if (Stamp is null && !_hasRollback) return Warning;
        var cause = bytes + (keys * KeyBytes) > _roomBytes
            ? $"these keys take {HumanText.Bytes((ulong)bytes)}, which may be more than the history keeps"
            : largestValue > RecordedChange.MaxValueBytes ? LargeValue : null;
        return cause is null ? null : $"{cause}, so only a backup can bring all old values back";
    }

    public string? IdAfter(long written) => written > 0 ? Stamp?.Id : null;

    /// <summary>Returns the line with the undo. It is empty if there is none.</summary>
    public string TextAfter(long written) =>
        written == 0 ? ""
        : Stamp is { } stamp ? $"To undo: {CommandOf(stamp, isWhole: written >= stamp.Keys)}\n"
        : _lack is not null && _hasRollback ? "This command has no id for an undo. 'kvctl rollback --to TIME' reverts it.\n"
        : "";

    /// <summary>Names the undo of a command that has stopped half-way.</summary>
    public void SayAfterFailure()
    {
        if (Stamp is { } stamp) Context.Say($"kvctl: to undo what was written: {CommandOf(stamp, isWhole: false)}");
    }

    private static string? LackOf(
        WriteOrigin origin, FeatureLevel level, KeyHistoryReply? history, IReadOnlyCollection<ReadOnlyMemory<byte>>? keys)
    {
        if (keys is null) return $"it loads more than {MaxLoadBytes >> 10} KiB";
        if (level.Number < FeatureLevel.ManualChanges) return $"that needs feature level {FeatureLevel.ManualChanges}";
        if (keys.FirstOrDefault(key => history is not null && history.Policies.Find(key.Span) is null) is { IsEmpty: false } other)
            return $"no history is kept for {Obstacle.Quoted(other)}";
        if (keys.Count > ChangeStamp.MaxKeys) return $"it writes more than {HumanText.Count(ChangeStamp.MaxKeys)} keys";
        var isTooLong = level.Trial < FeatureLevel.LongNotes && Encoding.UTF8.GetByteCount(origin.Note) > Author.MaxMessageBytes;
        return isTooLong ? "release 0.4 has no room for an id behind so long a message" : null;
    }

    private string CommandOf(ChangeStamp stamp, bool isWhole) => $"kvctl undo {stamp.Id}"
        + (_prefix.Length == 0 ? "" : $" --prefix {KeyEncoding.ForShell(_prefix)}")
        + (isWhole ? "" : " --skip-incomplete");
}
