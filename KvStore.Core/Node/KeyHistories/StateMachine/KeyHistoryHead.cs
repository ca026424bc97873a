using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>Where one <see cref="RecordedChange"/> is stored.</summary>
/// <param name="Bytes">Its size without a large value, as the limits count it.</param>
internal readonly record struct KeyHistoryItem(ushort Slot, long TimeMs, int Bytes, LargeValue? Large = null);

/// <summary>Says what a trim drops of one key's history. All are log times.</summary>
/// <param name="EndedMs">It drops the values that were replaced, deleted or expired by this time.</param>
/// <param name="ChangedMs">It drops the whole history if the last change was by this time.</param>
/// <param name="LargeMs">It drops the large values that were replaced by this time, and keeps their changes.</param>
internal readonly record struct KeyHistoryCutoff(long EndedMs, long ChangedMs, long LargeMs = 0)
{
    public bool DropsValueOf(KeyHistoryItem item) => item.Large?.ReplacedMs <= LargeMs;
}

internal enum HeadForm : byte
{
    Plain = 0,

    /// <summary>It began as a manual history, and has all changes since its <see cref="KeyHistoryHead.CompleteMs"/>.</summary>
    Converted = 1,

    /// <summary>
    /// It is no history. It only says that the key's tombstone comes from a manual delete which found no record. Its
    /// <see cref="KeyHistoryHead.CompleteMs"/> is the time of the tombstone before, or 0.
    /// </summary>
    Placeholder = 2,
}

/// <summary>
/// The system record that lists the changes of one key: 'k' and the key. Each change is a record of its own: 'v', the
/// head's id and a slot. The id's highest bit of 32 marks a head of the manual policy.
/// A new change takes the slot of the one that it pushes out, so overwrites leave no tombstones.
/// <code>u64 and u32 id, u64 last index, u64 complete since, u64 live until, bytes8 end of a long key, then each item: u16 slot, u64 time, u32 bytes</code>
/// At feature level 5, its <see cref="HeadForm"/> follows, unless that is plain, and u16 inherited items if it is converted.
/// At level 8, an item with a <see cref="LargeValue"/> is followed by a row for that value. Its slot has bit 15.
/// </summary>
internal sealed class KeyHistoryHead(byte[] key, ulong firstIndex, uint number)
{
    /// <summary>The most that one key's changes take, so that they fit into one reply.</summary>
    private const int MaxBytes = 8 << 20;

    /// <summary>About what a record takes beside its key and its value.</summary>
    public const int RecordBytes = 48;

    public const int ItemBytes = 14;

    private const int HashBytes = 16;

    /// <summary>A longer key does not fit into a system key. A hash replaces its end, which moves into the value.</summary>
    private const int MaxPlainBytes = Limits.KeyBytes - 1 - HashBytes;

    private const int FieldBytes = 37;
    private const ushort LargeFlag = 1 << 15;
    private const byte HeadPrefix = (byte)'k';
    private const byte ItemPrefix = (byte)'v';

    public const uint ManualFlag = 1U << 31;

    public byte[] Key => key;

    public bool IsManual => (number & ManualFlag) != 0 && Form != HeadForm.Converted;

    public HeadForm Form { get; set; }

    /// <summary>How many of the oldest items a converted head has from its manual history.</summary>
    public int InheritedItems { get; set; }

    /// <summary>The entry of the last change.</summary>
    public ulong LastIndex { get; set; }

    /// <inheritdoc cref="KeyHistory.CompleteSinceMs"/>
    public long CompleteMs { get; set; }

    /// <summary>When the key's record expires. 0 if it has none, and the greatest number if it never expires.</summary>
    public long LiveUntilMs { get; set; }

    /// <summary>Oldest first.</summary>
    public List<KeyHistoryItem> Items { get; } = [];

    /// <summary>The size of the head and its changes.</summary>
    public long Bytes
    {
        get
        {
            long bytes = RecordBytes + FieldBytes + key.Length;
            foreach (var item in Items) bytes += item.Bytes;
            return Items.Count == 0 ? 0 : bytes;
        }
    }

    /// <summary>The size of its large values, which <see cref="Bytes"/> leaves out.</summary>
    public long LargeBytes
    {
        get
        {
            var bytes = 0L;
            foreach (var item in Items) bytes += item.Large?.Bytes ?? 0;
            return bytes;
        }
    }

    /// <summary>Returns the size with which a stored change counts.</summary>
    public static int BytesOf(ReadOnlySpan<byte> change) => RecordBytes + ItemBytes + change.Length;

    /// <summary>The system keys of all changes. Those of one head differ only in the slot at their end.</summary>
    public static KeyRange ItemKeys => KeyRange.OfPrefix([ItemPrefix]);

    public static bool IsManualItem(ReadOnlySpan<byte> itemKey) =>
        (BinaryPrimitives.ReadUInt32BigEndian(itemKey[9..]) & ManualFlag) != 0;

    public static byte[] KeyOf(ReadOnlySpan<byte> key) =>
        key.Length <= MaxPlainBytes ? [HeadPrefix, .. key] : [.. StartOf(key), .. SHA256.HashData(key).AsSpan(..HashBytes)];

    /// <summary>Returns the bytes with which the heads of all keys with a prefix begin.</summary>
    public static byte[] StartOf(ReadOnlySpan<byte> prefix) => [HeadPrefix, .. prefix[..Math.Min(prefix.Length, MaxPlainBytes)]];

    public static KeyHistoryHead Decode(ReadOnlySpan<byte> systemKey, ReadOnlySpan<byte> value)
    {
        var reader = new WireReader(value);
        var (firstIndex, number, lastIndex) = (reader.ReadUInt64(), reader.ReadUInt32(), reader.ReadUInt64());
        var (completeMs, liveUntilMs) = ((long)reader.ReadUInt64(), (long)reader.ReadUInt64());
        byte[] key = [.. systemKey[1..Math.Min(systemKey.Length, 1 + MaxPlainBytes)], .. reader.ReadBytes8()];
        var head = new KeyHistoryHead(key, firstIndex, number) { LastIndex = lastIndex, CompleteMs = completeMs, LiveUntilMs = liveUntilMs };
        head.Items.Capacity = 1 + (reader.Remaining / ItemBytes);
        while (reader.Remaining >= ItemBytes)
        {
            var item = new KeyHistoryItem(reader.ReadUInt16(), (long)reader.ReadUInt64(), reader.ReadInt32());
            if (item.Slot < LargeFlag || head.Items.Count == 0) head.Items.Add(item);
            else head.Items[^1] = head.Items[^1] with { Large = new(item.TimeMs, item.Bytes) };
        }

        if (reader.Remaining > 0) head.Form = (HeadForm)reader.ReadUInt8();
        if (head.Form == HeadForm.Converted) head.InheritedItems = reader.ReadUInt16();
        return head;
    }

    public void Encode(ByteBuffer output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(firstIndex);
        writer.UInt32(number);
        writer.UInt64(LastIndex);
        writer.UInt64((ulong)CompleteMs);
        writer.UInt64((ulong)LiveUntilMs);
        writer.Bytes8(key.AsSpan(Math.Min(key.Length, MaxPlainBytes)));
        foreach (var item in Items)
        {
            writer.UInt16(item.Slot);
            writer.UInt64((ulong)item.TimeMs);
            writer.Int32(item.Bytes);
            if (item.Large is not { } large) continue;
            writer.UInt16((ushort)(item.Slot | LargeFlag));
            writer.UInt64((ulong)large.ReplacedMs);
            writer.Int32(large.Bytes);
        }

        if (Form != HeadForm.Plain) writer.UInt8((byte)Form);
        if (Form == HeadForm.Converted) writer.UInt16((ushort)InheritedItems);
        writer.Complete();
    }

    public byte[] KeyOf(ushort slot)
    {
        var itemKey = new byte[1 + sizeof(ulong) + sizeof(uint) + sizeof(ushort)];
        itemKey[0] = ItemPrefix;
        BinaryPrimitives.WriteUInt64BigEndian(itemKey.AsSpan(1), firstIndex);
        BinaryPrimitives.WriteUInt32BigEndian(itemKey.AsSpan(9), number);
        BinaryPrimitives.WriteUInt16BigEndian(itemKey.AsSpan(13), slot);
        return itemKey;
    }

    /// <summary>Whether it is left from a history that was disabled, so that changes may be missing.</summary>
    public bool IsOrphanOf(HistoryPolicy? policy) =>
        !IsInheritedBy(policy) && (policy is null || LastIndex < policy.SinceIndex || policy.IsManual != IsManual);

    /// <summary>Whether it is a manual history that continues under a policy of all changes, and has had none of them yet.</summary>
    public bool IsInheritedBy(HistoryPolicy? policy) => IsManual && Form == HeadForm.Plain
        && policy is { IsManual: false, Lineage.ManualSinceIndex: > 0 and var since } && LastIndex >= since;

    /// <summary>Makes a manual history one of all changes, which is complete since its policy is.</summary>
    public void Convert(HistoryPolicy policy) =>
        (Form, InheritedItems, CompleteMs) = (HeadForm.Converted, Items.Count, Math.Max(CompleteMs, policy.CompleteMs));

    /// <summary>Returns the manual history that remains of a converted one whose policy was disabled, or else this head.</summary>
    public KeyHistoryHead Under(HistoryPolicy? policy)
    {
        if (InheritedItems == 0 || !IsOrphanOf(policy)) return this;

        // These values make it outdated, so that a gap follows its items.
        var manual = new KeyHistoryHead(key, firstIndex, number) { LastIndex = firstIndex, LiveUntilMs = long.MaxValue };
        manual.CompleteMs = CompleteMs;
        manual.Items.AddRange(Items[..InheritedItems]);
        return manual.IsOrphanOf(policy) ? this : manual;
    }

    /// <summary>Whether a change has begun this head without a baseline, which would have had the first slot.</summary>
    public bool IsCreation(KeyHistoryItem item, RecordedChange change) =>
        item.Slot == 0 && change.Kind == RecordedChangeKind.Put && change.Revision.Index == firstIndex;

    /// <summary>Whether the key has changed after the last item.</summary>
    /// <param name="storedIndex">The entry that wrote the key's record. 0 if it has none.</param>
    public bool IsOutdated(ulong storedIndex, long nowMs) => storedIndex == 0 ? LiveUntilMs > nowMs : storedIndex > LastIndex;

    /// <summary>Returns how many of the oldest items must go, so that a new one fits.</summary>
    public int ExcessFor(HistoryPolicy policy, int bytes)
    {
        var (excess, left) = (0, Bytes + bytes);
        while (excess < Items.Count && (Items.Count - excess >= policy.Keep || left > MaxBytes)) left -= Items[excess++].Bytes;
        return excess;
    }

    /// <summary>Returns how many of the oldest items a trim drops.</summary>
    public int ExcessAt(HistoryPolicy? policy, KeyHistoryCutoff cutoff)
    {
        if (IsOrphanOf(policy) || Items[^1].TimeMs <= cutoff.ChangedMs) return Items.Count;

        // A manual history ignores the lifetime of the last value, because a program may have replaced it unseen.
        if (Math.Max(Items[^1].TimeMs, IsManual ? 0 : LiveUntilMs) <= cutoff.EndedMs) return Items.Count;

        // A value ages from its replacement on, however long it was current.
        var excess = Math.Max(0, Items.Count - policy!.Keep);
        while (excess < Items.Count - 1 && Items[excess + 1].TimeMs <= cutoff.EndedMs) excess++;
        return excess;
    }

    /// <summary>Lists how many bytes a trim frees when its cutoffs reach each time.</summary>
    public IEnumerable<(long AtMs, long Bytes)> Parts()
    {
        var left = Bytes;
        for (var i = 1; i < Items.Count; i++)
        {
            yield return (Items[i].TimeMs, Items[i - 1].Bytes);
            left -= Items[i - 1].Bytes;
        }

        yield return (Items[^1].TimeMs, left);
    }

    /// <summary>Returns the lowest slot that no item has.</summary>
    public ushort FreeSlot()
    {
        Span<bool> isTaken = stackalloc bool[Items.Count + 1];
        foreach (var item in Items)
            if (item.Slot < isTaken.Length) isTaken[item.Slot] = true;
        return (ushort)isTaken.IndexOf(false);
    }
}
