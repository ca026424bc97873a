using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.KeyHistories.StateMachine;

namespace KvStore.Core.Node.StateMachine;

/// <summary>The first byte of a log entry. The class that <see cref="EntryKinds"/> names for each kind describes it.</summary>
internal enum EntryKind : byte
{
    NoOp = 0,
    Write = 1,
    Configuration = 2,
    Merge = 3,
    GcHorizon = 4,
    Hash = 5,
    HistoryTrim = 6,
    HistoryPolicy = 7,
    KeyHistoryTrim = 8,
    LargeValueTrim = 9,
}

/// <summary>The table of entry kinds. A new kind needs a number above, a row here, and an <see cref="EntryHandler"/>.</summary>
/// <remarks>
/// A replica halts at a kind without a row (<see cref="EntryCheck.UnknownOf"/>). So a leader may propose a new kind only at a feature level at which every
/// release in the cluster knows it.
/// </remarks>
internal static class EntryKinds
{
    private static readonly EntryHandler?[] s_handlers = Table(
        (EntryKind.NoOp, new NoOpEntry()),
        (EntryKind.Write, new WriteEntry()),
        (EntryKind.Configuration, new ConfigurationEntry()),
        (EntryKind.Merge, new MergeEntry()),
        (EntryKind.GcHorizon, new GcHorizonEntry()),
        (EntryKind.Hash, new HashEntry()),
        (EntryKind.HistoryTrim, new EtcdHistoryTrimEntry()),
        (EntryKind.HistoryPolicy, new KeyHistoryPolicyEntry()),
        (EntryKind.KeyHistoryTrim, new KeyHistoryTrimEntry()),
        (EntryKind.LargeValueTrim, new KeyHistoryTrimEntry()));

    /// <summary>Returns the handler of an entry, or null if this release does not know its kind.</summary>
    public static EntryHandler? Find(ReadOnlySpan<byte> payload) => s_handlers[payload[0]];

    /// <summary>Returns the handler of an entry whose kind is known.</summary>
    public static EntryHandler Of(ReadOnlySpan<byte> payload) => s_handlers[payload[0]]!;

    private static EntryHandler?[] Table(params (EntryKind Kind, EntryHandler Handler)[] rows)
    {
        var handlers = new EntryHandler?[byte.MaxValue + 1];
        foreach (var (kind, handler) in rows) handlers[(byte)kind] = handler;
        return handlers;
    }
}
