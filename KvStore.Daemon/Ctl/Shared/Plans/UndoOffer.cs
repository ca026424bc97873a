using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>
/// Gives a command with many keys its id, and prints its undo. If the history would not keep all of the command, it
/// offers no undo, and has a doubt about the values that the command destroys.
/// </summary>
internal sealed class UndoOffer
{
    /// <summary>A larger import or restore that replaces nothing is a bulk load, which no history records.</summary>
    public const int MaxLoadBytes = 256 << 10;

    private readonly byte[] _prefix;

    /// <param name="writes">Each key that the command may write, once.</param>
    public UndoOffer(
        CtlContext context, TopologyReply topology, byte[] prefix, HistoryCost history,
        IReadOnlyCollection<KeyWrite> writes)
    {
        _prefix = prefix;
        var stamped = context.Stamped(writes.Count);
        if (context.Settings.WriteOrigin.IsManual)
            Lack = UndoLack.Of(writes, topology, history.Reply);
        Context = Lack switch
        {
            null or { IsPartial: true } => stamped,
            { Floods: true } => context.WritingAs(WriteOrigin.Program),
            _ => context,
        };
        Cost = history.For(Context.Settings.WriteOrigin, writes);
        Loss = writes.FirstOrDefault(write => write.OldBytes is not null).Key is { IsEmpty: false } key
            ? LossOf(key, Lack)
            : null;
    }

    /// <summary>Null if the command has an undo, or is a program's.</summary>
    public UndoLack? Lack { get; }

    /// <summary>Set if the command replaces or deletes a value, and has no undo.</summary>
    public Doubt? Loss { get; }

    /// <summary>The command writes through a new connection of this context, because the id travels in the handshake.</summary>
    public CtlContext Context { get; }

    public HistoryCost Cost { get; }

    private ChangeStamp? Stamp => Lack is null ? Context.Settings.WriteOrigin.Stamp : null;

    /// <summary>Returns an offer without an undo, for a command that writes as a program does.</summary>
    public static UndoOffer ForLoad(CtlContext context, TopologyReply topology, HistoryCost history) =>
        new(context.WritingAs(WriteOrigin.Program), topology, [], history, []);

    /// <param name="key">One of the keys whose values the command destroys.</param>
    public static Doubt? LossOf(ReadOnlyMemory<byte> key, UndoLack? lack) => lack is null ? null : new Doubt(
        $"this command would destroy values, such as that of {Obstacle.Quoted(key)}, and has no undo: {lack.Cause}",
        lack.Remedy, "proceed without an undo");

    public string? IdAfter(long written) => written > 0 ? Stamp?.Id : null;

    /// <summary>Returns the line with the undo. It is empty if there is none.</summary>
    public string TextAfter(long written) =>
        written > 0 && Stamp is { } stamp ? $"To undo: {CommandOf(stamp, isWhole: written >= stamp.Keys)}\n" : "";

    /// <summary>Names the undo of a command that has stopped half-way.</summary>
    public void SayAfterFailure()
    {
        if (Stamp is { } stamp) Context.Say($"kvctl: to undo what was written: {CommandOf(stamp, isWhole: false)}");
    }

    private string CommandOf(ChangeStamp stamp, bool isWhole) => $"kvctl undo {stamp.Id}"
        + (_prefix.Length == 0 ? "" : $" --prefix {KeyEncoding.ForShell(_prefix)}")
        + (isWhole ? "" : " --skip-incomplete");
}
