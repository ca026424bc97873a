using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>
/// Makes the changes of the key histories for one entry. A record with a lease counts as absent.
/// Nothing here can fail a write.
/// </summary>
internal sealed class PlannedKeyHistory(PlannedRecords records, HistoryPolicies policies) : IPlannedHistory
{
    /// <summary>A change stores the clock's time only if the log time is further ahead, or it is unconfirmed.</summary>
    private const long MaxLogLeadMs = 1_000;

    /// <summary>Copying so many bytes takes about as long as writing a record.</summary>
    private const int BytesPerRecord = 1 << 10;

    private readonly List<Planned> _planned = [];
    private Dictionary<ReadOnlyMemory<byte>, Planned>? _byKey;
    private KeyHistorySize _size;

    /// <summary>
    /// How many more bytes of old values the entry may copy as baselines. After that, it records only their sizes.
    /// </summary>
    private int _baselineRoom = HistoryPolicy.BaselineBytes;
    private int _largeRoom;
    private HistoryPolicies? _trimmed;

    public long Records { get; private set; }

    /// <summary>Notes what the <see cref="KeyHistoryNote"/> of a write means for its plan. Call it first.</summary>
    public void ReadNote(WriteOperations operations)
    {
        var note = KeyHistoryNote.Of(operations);
        if (note.ClockMs != 0) _baselineRoom = HistoryPolicy.BaselineBytesAtLevel4;
        KeepLargeValues(note);
        if (note.IsPurge && operations.MoveNext() && operations.Current.Kind == WriteKind.Check)
            Read(operations.Current.Key.ToArray(), isPurge: true);
    }

    /// <summary>Lets it keep as many large values as a note allows. A merge reads only this part of its note.</summary>
    public void KeepLargeValues(KeyHistoryNote note) =>
        _largeRoom = note.IsPurge ? 0 : Math.Min(LargeValue.MaxBytes, note.LargeMiB << 20);

    public void Read(byte[] key) => Read(key, isPurge: false);

    /// <param name="isPurge">Whether the entry drops the history of the key.</param>
    private void Read(byte[] key, bool isPurge)
    {
        if (policies.Find(key) is null || Find(key) is not null) return;
        var planned = ReadHead(key);
        planned.IsPurged = isPurge;
        var continues = !isPurge && planned.Head?.IsOrphanOf(planned.Policy) == false;
        var items = planned.Head?.Items.Count ?? 0;
        var dropped = continues ? Math.Max(0, items - planned.Policy!.Keep) : items;
        dropped += (planned.StoredHead?.Items.Count ?? 0) - items;
        Records += 2 + dropped + (items * KeyHistoryHead.ItemBytes / BytesPerRecord);
        if (continues && !planned.Head!.IsManual)
        {
            if (_largeRoom > 0) ReadLarge(planned, records.FindStored(key, maxValueBytes: 0));
            return;
        }

        var stored = records.FindStored(key, Math.Min(RecordedChange.MaxValueBytes, _baselineRoom), out var last);
        ReadLarge(planned, stored);
        _baselineRoom -= stored?.Value?.Length ?? 0;
        Records += (stored?.Value?.Length ?? 0) / BytesPerRecord;
        planned.Baseline = stored is { Lease: 0 } ? BaselineOf(stored, planned.Policy!) : null;
        if (planned.NoticesTombstones) planned.Last = last;
        planned.StoredIndex = (planned.Last?.Revision ?? stored?.Revision)?.Version.Index.Value ?? 0;
    }

    private void ReadLarge(Planned planned, PlannedRecord? stored)
    {
        if (stored is not { Lease: 0, UnreadBytes: > RecordedChange.MaxValueBytes and var bytes } || bytes > _largeRoom)
            return;
        planned.Large = records.FindLarge(planned.Key);
        _largeRoom -= bytes;
        Records += bytes / BytesPerRecord;
    }

    /// <summary>Notes that the entry trims the history of a key.</summary>
    public void ReadForTrim(byte[] key, KeyHistoryCutoff cutoff) => (Find(key) ?? ReadHead(key)).Cutoff = cutoff;

    /// <summary>Of several records in one entry, the last counts, because no reader sees the others.</summary>
    public void Put(
        in CommittedEntry entry, byte[] key, byte[]? value, ref RecordInfo info, bool byLease, HistoryRecord? deleted)
    {
        if (Find(key) is { } planned) planned.Written = (value, info);
    }

    public void Write(IRecordWriter store, in CommittedEntry entry, WriteOperations operations)
    {
        var (before, note) = (_size, KeyHistoryNote.Of(operations));
        if (note.Recounts) note = note with { Author = Recounted(note.Author, operations, entry.TimeMs) };
        for (var i = 0; i < _planned.Count; i++)
        {
            var planned = _planned[i];
            if (planned.Head != planned.StoredHead) DropDisabled(store, entry, planned.StoredHead!, planned.Head!);
            if (planned.Cutoff is not { } cutoff) Record(store, entry, planned, note, (uint)i);
            else if (planned.Head is { } head) Trim(store, entry, head, cutoff);
        }

        if (_size != before) KeyHistoryState.Put(store, entry, _size);
    }

    public void Finish(PartitionStore store, in CommittedEntry entry)
    {
        if (_planned.Count > 0) store.KeyHistoryIndex = entry.Version.Index.Value;
        if (_trimmed is not null) KeyHistoryState.Put(store, entry, _trimmed);
    }

    /// <summary>Describes a record whose change is not in the history.</summary>
    public static RecordedChange BaselineOf(PlannedRecord stored, HistoryPolicy policy) => new()
    {
        Kind = RecordedChangeKind.Baseline,
        TimeMs = Math.Min(stored.Revision.Timestamp.WallMs, policy.IsManual ? long.MaxValue : policy.CompleteMs),
        Revision = stored.Revision.ToWire(),
        Found = true,
        Value = ValueOf(stored.Value),
        ValueBytes = stored.Value?.Length ?? stored.UnreadBytes,
        ExpiresAtMs = stored.ExpiresAtMs == 0 ? null : (ulong)stored.ExpiresAtMs,
    };

    /// <summary>Describes what programs have left of a key since the last change in its manual history.</summary>
    /// <param name="stored">Null if the key has no record.</param>
    public static RecordedChange GapOf(RecordedChange? stored, KeyHistoryHead head, long nowMs) =>
        (stored ?? new RecordedChange { Kind = RecordedChangeKind.Baseline }) with
        {
            TimeMs = Math.Max(head.Items[^1].TimeMs, Math.Min(stored?.TimeMs ?? nowMs, nowMs)),
        };

    /// <summary>Returns the log time until which a policy may have missed the changes of programs.</summary>
    public static long GapEndOf(HistoryPolicy policy, long nowMs) =>
        policy.IsManual ? nowMs : Math.Min(nowMs, policy.CompleteMs);

    private static RecordedChange AbsenceSince(long timeMs) => new() { Kind = RecordedChangeKind.Baseline, TimeMs = timeMs };

    private static ReadOnlyMemory<byte>? ValueOf(byte[]? value) =>
        value is { Length: <= RecordedChange.MaxValueBytes } ? value : default(ReadOnlyMemory<byte>?);

    private Planned? Find(byte[] key) =>
        _byKey?.GetValueOrDefault(key) ?? (_planned is [var only] && only.Key.AsSpan().SequenceEqual(key) ? only : null);

    private Planned ReadHead(byte[] key)
    {
        if (_planned.Count == 0) _size = KeyHistoryState.SizeIn(records.FindSystem(KeyHistoryState.BytesKey)?.Value);
        if (_planned is [var first]) _byKey = new(KeyComparer.Instance) { [first.Key] = first };
        var headKey = KeyHistoryHead.KeyOf(key);
        var planned = new Planned(key, policies.Find(key));
        if (records.FindSystem(headKey) is { Value: { } value }) planned.StoredHead = KeyHistoryHead.Decode(headKey, value);
        planned.Head = planned.StoredHead?.Under(planned.Policy);
        _planned.Add(planned);
        _byKey?.Add(key, planned);
        return planned;
    }

    private Author Recounted(Author author, WriteOperations operations, long nowMs) => ExactStamp.Of(
        author, operations,
        key => Find(key) is { Written: not null } planned && ChangeOf(planned, nowMs, author) is null);

    private void Record(IRecordWriter store, in CommittedEntry entry, Planned planned, KeyHistoryNote note, uint number)
    {
        var (nowMs, policy) = (entry.TimeMs, planned.Policy!);
        var head = planned.IsPurged ? null : planned.History;
        if (ChangeOf(planned, nowMs, note.Author) is not { } change)
        {
            if (planned.NoticesTombstones && planned.Written is not null) CoverTombstone(store, entry, planned, number);
            return;
        }

        // The time of a merged record may be too early, because its node may have started alone.
        var doubt = planned.Last is { IsMerged: true } ? note with { ClockMs = nowMs, IsUnconfirmed = true } : default;
        var replaced = planned.Baseline ?? (planned.AbsentSinceMs is > 0 and var sinceMs ? AbsenceSince(sinceMs) : null);
        _size = _size.With(planned.Head, -1);
        if (head is null)
        {
            head = Begin(store, entry, planned, number);
            head.CompleteMs = planned.IsPurged ? nowMs : policy.CompleteMsOf(planned.Key);
            if (!planned.IsPurged && replaced is not null) Append(store, entry, head, policy, replaced, doubt);
        }
        else if (head.IsManual)
        {
            var endMs = GapEndOf(policy, nowMs);
            if (!policy.IsManual) head.Convert(policy);
            if (head.IsOutdated(planned.StoredIndex, endMs)) Append(store, entry, head, policy, GapOf(replaced, head, endMs), doubt);
        }

        // The last item now describes the record that the change replaces.
        if (planned.Large is { } large && head.Items.Count > 0) LargeValue.Keep(store, entry, head, large);
        var needsClock = note.IsUnconfirmed || nowMs - note.ClockMs > MaxLogLeadMs;
        Append(store, entry, head, policy, change, needsClock ? note : default);
        head.LastIndex = entry.Version.Index.Value;
        head.LiveUntilMs = change.Found ? (long?)change.ExpiresAtMs ?? long.MaxValue : 0;
        Store(store, entry, head);
    }

    /// <summary>A manual delete of a missing key leaves a tombstone, which must not look like the deletion of a program.</summary>
    private void CoverTombstone(IRecordWriter store, in CommittedEntry entry, Planned planned, uint number)
    {
        var head = planned.History;
        if (head?.IsOutdated(planned.StoredIndex, entry.TimeMs) ?? planned.Last is { IsMerged: true }) return;
        _size = _size.With(planned.Head, -1);
        if (head is null)
        {
            head = Begin(store, entry, planned, number);
            (head.Form, head.CompleteMs) = (HeadForm.Placeholder, planned.AbsentSinceMs);
            Append(store, entry, head, planned.Policy!, AbsenceSince(entry.TimeMs), clock: default);
        }

        head.LastIndex = entry.Version.Index.Value;
        Store(store, entry, head);
    }

    /// <summary>Returns an empty head, and drops the items of the one before.</summary>
    private static KeyHistoryHead Begin(IRecordWriter store, in CommittedEntry entry, Planned planned, uint number)
    {
        if (planned.Head is { } old) Drop(store, entry, old, old.Items.Count);
        if (planned.Policy!.IsManual) number |= KeyHistoryHead.ManualFlag;
        return new KeyHistoryHead(planned.Key, entry.Version.Index.Value, number);
    }

    /// <summary>Returns null if the history sees no change.</summary>
    private static RecordedChange? ChangeOf(Planned planned, long nowMs, Author author)
    {
        if (planned.IsPurged)
            return (planned.Baseline ?? new RecordedChange { Kind = default }) with { Kind = RecordedChangeKind.Purge, TimeMs = nowMs, By = author };
        if (planned.Written is not var (value, info)) return null;
        var isLive = !info.IsDead(nowMs) && info.Lease == 0;
        var wasLive = planned.History is { IsManual: false } head
            ? head.LiveUntilMs > nowMs
            : planned.Baseline is not null;
        return !isLive && !wasLive ? null : new RecordedChange
        {
            Kind = isLive ? RecordedChangeKind.Put : RecordedChangeKind.Delete,
            TimeMs = nowMs,
            Revision = info.Revision.ToWire(),
            By = author,
            Found = isLive,
            Value = isLive ? ValueOf(value) : null,
            ValueBytes = isLive ? value!.Length : 0,
            ExpiresAtMs = isLive && info.ExpiresAtMs != 0 ? (ulong)info.ExpiresAtMs : null,
        };
    }

    /// <param name="clock">If this note has a time, that is stored after the change.</param>
    private static void Append(
        IRecordWriter store, in CommittedEntry entry, KeyHistoryHead head, HistoryPolicy policy, RecordedChange change,
        KeyHistoryNote clock)
    {
        using var rental = SpareBuffers.Rent(out var value);
        var writer = new WireWriter(value);
        RecordedChange.EncodeStored(ref writer, change);
        clock.EncodeClock(ref writer);
        writer.Complete();

        var bytes = KeyHistoryHead.BytesOf(value.Written);
        var excess = head.ExcessFor(policy, bytes);
        var slot = excess > 0 ? head.Items[0].Slot : head.FreeSlot();
        head.Items.Add(new KeyHistoryItem(slot, change.TimeMs, bytes));
        Drop(store, entry, head, excess, reusesFirst: true);
        KeyHistoryState.Put(store, entry, head.KeyOf(slot), value.Written);
    }

    /// <summary>
    /// Drops the old changes of a key. If all go, no trace of them is left, so the policy must record that its history
    /// is complete only from a later time.
    /// </summary>
    private void Trim(IRecordWriter store, in CommittedEntry entry, KeyHistoryHead head, KeyHistoryCutoff cutoff)
    {
        var current = _trimmed ?? policies;
        var policy = current.Find(head.Key);
        var excess = head.ExcessAt(policy, cutoff);
        if (excess == 0 && !head.Items.Exists(cutoff.DropsValueOf)) return;
        var hasExpired = head.LiveUntilMs <= entry.TimeMs && !head.IsManual;
        var lastMs = Math.Max(head.Items[^1].TimeMs, hasExpired ? head.LiveUntilMs : 0);
        var isForgotten = excess == head.Items.Count && head.Form != HeadForm.Placeholder && !head.IsOrphanOf(policy)
            && lastMs > policy!.CompleteMs;

        _size = _size.With(head, -1);
        Drop(store, entry, head, excess);
        for (var i = 0; i < head.Items.Count; i++)
            if (cutoff.DropsValueOf(head.Items[i])) LargeValue.Drop(store, entry, head, i);
        Store(store, entry, head);
        if (isForgotten) _trimmed = current.With(policy! with { CompleteMs = lastMs });
    }

    private void DropDisabled(IRecordWriter store, in CommittedEntry entry, KeyHistoryHead converted, KeyHistoryHead manual)
    {
        foreach (var item in converted.Items[manual.Items.Count..]) KeyHistoryState.Put(store, entry, converted.KeyOf(item.Slot), []);
        _size = _size.With(converted, -1);
        for (var i = manual.Items.Count; i < converted.Items.Count; i++) LargeValue.Drop(store, entry, converted, i);
        Store(store, entry, manual);
    }

    private static void Drop(IRecordWriter store, in CommittedEntry entry, KeyHistoryHead head, int oldest, bool reusesFirst = false)
    {
        for (var i = reusesFirst ? 1 : 0; i < oldest; i++) KeyHistoryState.Put(store, entry, head.KeyOf(head.Items[i].Slot), []);
        for (var i = 0; i < oldest; i++) LargeValue.Drop(store, entry, head, i);
        head.Items.RemoveRange(0, oldest);
        head.InheritedItems = Math.Max(0, head.InheritedItems - oldest);
        if (oldest > 0 && head.Items.Count > 0) head.CompleteMs = Math.Max(head.CompleteMs, head.Items[0].TimeMs);
    }

    private void Store(IRecordWriter store, in CommittedEntry entry, KeyHistoryHead head)
    {
        using var rental = SpareBuffers.Rent(out var value);
        if (head.Items.Count > 0) head.Encode(value);
        KeyHistoryState.Put(store, entry, KeyHistoryHead.KeyOf(head.Key), value.Written);
        _size = _size.With(head, 1);
    }

    private sealed class Planned(byte[] key, HistoryPolicy? policy)
    {
        public byte[] Key => key;

        public HistoryPolicy? Policy => policy;

        public KeyHistoryHead? StoredHead { get; set; }

        /// <summary>That head without the changes of a policy that was disabled.</summary>
        public KeyHistoryHead? Head { get; set; }

        /// <summary>The stored record, if a new head or a gap may need it.</summary>
        public RecordedChange? Baseline { get; set; }

        /// <summary>The stored value, if it is to be kept as a <see cref="LargeValue"/>.</summary>
        public byte[]? Large { get; set; }

        /// <summary>The entry that wrote the stored record. 0 if there is none.</summary>
        public ulong StoredIndex { get; set; }

        /// <summary>What the key's last write has left, even if it is dead. Only if it <see cref="NoticesTombstones"/>.</summary>
        public RecordInfo? Last { get; set; }

        public bool NoticesTombstones => policy is { IsManual: true } && policy.Lineage is not null;

        /// <summary>The head, if the policy continues it.</summary>
        public KeyHistoryHead? History => Head is { Form: not HeadForm.Placeholder } && !Head.IsOrphanOf(policy) ? Head : null;

        /// <summary>For a key without a record: the time of its tombstone, or of its expired or leased record. 0 for none.</summary>
        public long AbsentSinceMs => Last is not { } last ? 0
            : Head is { Form: HeadForm.Placeholder } && Head.LastIndex == StoredIndex ? Head.CompleteMs
            : last.Revision.Timestamp.WallMs;

        public (byte[]? Value, RecordInfo Info)? Written { get; set; }

        public bool IsPurged { get; set; }

        public KeyHistoryCutoff? Cutoff { get; set; }
    }
}
