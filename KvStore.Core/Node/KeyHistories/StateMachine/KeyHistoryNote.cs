using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>
/// What may follow the operations of a Write or a Merge: u8 1 = purge, the author, and at feature level 4 u64 clock
/// and u8 1 = unconfirmed. At feature level 6, u8 1 = <see cref="Recounts"/> may follow.
/// At level 8, that byte is followed by u8 <see cref="LargeMiB"/>.
/// It stays behind them when a fast write becomes detached, so a merged write keeps its author and its time.
/// </summary>
/// <param name="IsPurge">Whether the entry drops the history of the key that it checks.</param>
internal readonly record struct KeyHistoryNote(Author Author, bool IsPurge = false)
{
    /// <summary>The cluster time at which the write was accepted. 0 below feature level 4.</summary>
    public long ClockMs { get; init; }

    /// <summary>Whether the node knew too few clocks since its start, so that the time is only its host's.</summary>
    public bool IsUnconfirmed { get; init; }

    /// <summary>Whether the history may lower the count of the author's stamp: see <see cref="ExactStamp"/>.</summary>
    public bool Recounts { get; init; }

    /// <summary>
    /// How many MiB of the large values that it replaces the entry may keep. The primary chooses it, so that a deletion
    /// on a full disk copies little.
    /// </summary>
    public byte LargeMiB { get; init; }

    /// <summary>Returns the note of a write that this node accepts now.</summary>
    public static KeyHistoryNote At(NodeContext node, Author? author) => new(author ?? Author.Unknown)
    {
        Recounts = author?.Stamp?.Keys > 1,
        ClockMs = Math.Max(1, node.Clock.WallMs),
        IsUnconfirmed = !(node.Clock.IsAgreed && node.Clock.IsKnown),
        LargeMiB = node.Topology.Level.Number < FeatureLevel.LargeValues ? (byte)0
            : (byte)(Math.Min(LargeValue.MaxBytes, HistorySpace.LimitOn(node)) >> 20),
    };

    public static KeyHistoryNote Of(WriteOperations operations) =>
        LeaseCaller.Behind(operations.Trailer) is { IsEmpty: false } note ? Decode(note) : new(Author.Unknown);

    /// <summary>Whether the manual policy applies to a write, as it does to every purge.</summary>
    public static bool IsManual(WriteOperations operations) =>
        LeaseCaller.Behind(operations.Trailer) is [var isPurge, var author, ..]
        && (isPurge != 0 || (author & Author.ManualFlag) != 0);

    /// <summary>Returns the policies that apply to a write.</summary>
    public static HistoryPolicies PoliciesFor(WriteOperations operations, HistoryPolicies all) =>
        all.HasManual ? all.For(IsManual(operations)) : all;

    public static bool IsWellFormed(ReadOnlySpan<byte> trailer)
    {
        try
        {
            if (LeaseCaller.Behind(trailer) is { IsEmpty: false } note) Decode(note);
            return true;
        }
        catch (WireException)
        {
            return false;
        }
    }

    public byte[] Encode()
    {
        var buffer = SpareBuffers.Rent();
        var writer = new WireWriter(buffer);
        writer.Bool(IsPurge);
        Author.Encode(ref writer);
        EncodeClock(ref writer);
        if (Recounts || LargeMiB > 0) writer.Bool(Recounts);
        if (LargeMiB > 0) writer.UInt8(LargeMiB);
        writer.Complete();
        var encoded = buffer.Written.ToArray();
        SpareBuffers.Return(buffer);
        return encoded;
    }

    /// <summary>A stored change ends with the same fields.</summary>
    public void EncodeClock(ref WireWriter writer)
    {
        if (ClockMs == 0) return;
        writer.UInt64((ulong)ClockMs);
        writer.Bool(IsUnconfirmed);
    }

    public KeyHistoryNote WithClockFrom(ref WireReader reader) => reader.Remaining == 0 ? this
        : this with { ClockMs = (long)reader.ReadUInt64(), IsUnconfirmed = reader.ReadBool() };

    private static KeyHistoryNote Decode(ReadOnlySpan<byte> trailer)
    {
        var reader = new WireReader(trailer);
        var isPurge = reader.ReadBool();
        var note = new KeyHistoryNote(Author.Decode(ref reader), isPurge).WithClockFrom(ref reader);
        if (reader.Remaining > 0) note = note with { Recounts = reader.ReadBool() };
        if (reader.Remaining > 0) note = note with { LargeMiB = reader.ReadUInt8() };
        reader.End();
        return note;
    }
}
