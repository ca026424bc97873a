using System.Text.Json.Serialization;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What a change in the history of a key did.</summary>
public enum RecordedChangeKind : byte
{
    /// <summary>The key had this record before its history began.</summary>
    Baseline = 0,

    /// <summary>The key got a value.</summary>
    Put = 1,

    /// <summary>The key was deleted, or was replaced by a record with a lease.</summary>
    Delete = 2,

    /// <summary>An operator dropped the older changes. The record stayed as it was.</summary>
    Purge = 3,
}

/// <summary>One change of a key, and the record that it left.</summary>
public sealed record RecordedChange
{
    /// <summary>
    /// A change holds a value up to this size. A larger one is stored apart, and is read only on demand.
    /// </summary>
    internal const int MaxValueBytes = 256 << 10;

    private const byte FoundFlag = 1;
    private const byte ValueFlag = 2;

    /// <summary>What the change did.</summary>
    public required RecordedChangeKind Kind { get; init; }

    /// <summary>When the change was made, by the cluster's clock, in milliseconds since the Unix epoch.</summary>
    public long TimeMs { get; init; }

    /// <summary>The same as a time in UTC.</summary>
    public DateTimeOffset Time => DateTimeOffset.FromUnixTimeMilliseconds(TimeMs);

    /// <summary>The revision of the record, or of its deletion.</summary>
    public WireRevision Revision { get; init; }

    /// <summary>Who made the change, as the server has determined it: "deploy from 10.0.0.7", "operator (admin) on n2" or "unknown".</summary>
    public string Author => $"{By}";

    /// <summary>The name of the author's token. Null if it had none.</summary>
    public string? Token => By.Kind == AuthorKind.Token ? By.Name : null;

    /// <summary>Whether the key had a record afterwards.</summary>
    public bool Found { get; init; }

    /// <summary>The value of that record. Null if there was none, or it is above 256 KiB, or has expired.</summary>
    public ReadOnlyMemory<byte>? Value { get; init; }

    /// <summary>The value as text. Null as for <see cref="Value"/>.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string? ValueText => Value is { } value ? Utf8Text.OfValue(value.Span) : null;

    /// <summary>The size of the value, also if it was not kept.</summary>
    public int ValueBytes { get; init; }

    /// <summary>When the record expires, in milliseconds since the Unix epoch. Null for never.</summary>
    public ulong? ExpiresAtMs { get; init; }

    internal Author By { get; init; } = Messages.Author.Unknown;

    /// <summary>The log time of its entry. It never goes back, even if the clocks do.</summary>
    internal long LogMs { get; init; }

    /// <summary>When a fast write that was acknowledged without a primary was merged. 0 for other changes.</summary>
    internal long MergedMs { get; init; }

    /// <summary>Between which times the change was made, if the clocks have jumped so that this is in doubt.</summary>
    internal (long EarliestMs, long LatestMs)? Doubt { get; init; }

    internal long EarliestMs => Doubt?.EarliestMs ?? TimeMs;

    internal long LatestMs => Doubt?.LatestMs ?? TimeMs;

    /// <summary>The time by which the change was in the log.</summary>
    internal long LoggedByMs => Math.Max(LatestMs, MergedMs);

    /// <summary>Whether its value is too large for a list of changes, and has not been read.</summary>
    internal bool LacksLargeValue => Value is null && ValueBytes > MaxValueBytes;

    internal bool IsLiveAt(long timeMs) => Found && !(ExpiresAtMs <= (ulong)timeMs);

    /// <summary>
    /// What is stored, then u64 log time, u64 time of the merge, and u64 earliest and latest time in a doubt.
    /// The message of a manual change moves from its author to the end.
    /// Its stamp follows as a string of its own.
    /// </summary>
    internal static void Encode(ref WireWriter writer, RecordedChange change)
    {
        EncodeStored(ref writer, change with { By = change.By with { WriteOrigin = WriteOrigin.Program } });
        writer.UInt64((ulong)change.LogMs);
        writer.UInt64((ulong)change.MergedMs);
        writer.UInt64((ulong)(change.Doubt?.EarliestMs ?? 0));
        writer.UInt64((ulong)(change.Doubt?.LatestMs ?? 0));
        (change.By.WriteOrigin with { Stamp = null }).Encode(ref writer);
        if (change.By.Stamp is { } stamp) writer.String($"{stamp}");
    }

    /// <summary>u8 kind, u8 flags (1 found, 2 has its value), u64 time, revision, u64 expiry, author, u32 size, value.</summary>
    internal static void EncodeStored(ref WireWriter writer, RecordedChange change)
    {
        writer.UInt8((byte)change.Kind);
        writer.UInt8((byte)((change.Found ? FoundFlag : 0) | (change.Value is null ? 0 : ValueFlag)));
        writer.UInt64((ulong)change.TimeMs);
        change.Revision.Write(ref writer);
        writer.UInt64(change.ExpiresAtMs ?? 0);
        change.By.Encode(ref writer);
        writer.Int32(change.ValueBytes);
        writer.Bytes(change.Value.GetValueOrDefault().Span);
    }

    internal static RecordedChange Decode(ref WireReader reader)
    {
        var change = DecodeStored(ref reader, withValue: true);
        var (logMs, mergedMs) = ((long)reader.ReadUInt64(), (long)reader.ReadUInt64());
        var (earliestMs, latestMs) = ((long)reader.ReadUInt64(), (long)reader.ReadUInt64());
        var origin = WriteOrigin.Decode(ref reader);
        if (origin.IsManual && reader.Remaining > 0)
            origin = origin with { Stamp = ChangeStamp.Parse(reader.ReadString()) };
        return change with
        {
            LogMs = logMs,
            MergedMs = mergedMs,
            Doubt = latestMs == 0 ? null : (earliestMs, latestMs),
            By = change.By with { WriteOrigin = origin },
        };
    }

    internal static RecordedChange DecodeStored(ref WireReader reader, bool withValue)
    {
        var change = DecodeStored(ref reader, out var value, out var hasValue);
        return withValue && hasValue ? change with { Value = value.ToArray() } : change;
    }

    /// <summary>Returns the change without its value, which stays in the reader's bytes.</summary>
    internal static RecordedChange DecodeStored(ref WireReader reader, out ReadOnlySpan<byte> value, out bool hasValue)
    {
        var kind = (RecordedChangeKind)reader.ReadUInt8();
        var flags = reader.ReadFlags(FoundFlag | ValueFlag);
        var change = new RecordedChange
        {
            Kind = kind,
            Found = (flags & FoundFlag) != 0,
            TimeMs = (long)reader.ReadUInt64(),
            Revision = WireRevision.Read(ref reader),
            ExpiresAtMs = reader.ReadUInt64() is not 0 and var expiry ? expiry : null,
            By = Messages.Author.Decode(ref reader),
            ValueBytes = reader.ReadInt32(),
        };
        hasValue = (flags & ValueFlag) != 0;
        value = hasValue ? reader.ReadBytes(change.ValueBytes) : default;
        return change;
    }
}

/// <summary>The recorded changes of one key.</summary>
/// <param name="Key">The key.</param>
/// <param name="CompleteSinceMs">The history has every change after this time, in milliseconds since the Unix epoch.</param>
/// <param name="Changes">The changes in the order of the log, oldest first.</param>
public sealed record KeyHistory(ReadOnlyMemory<byte> Key, long CompleteSinceMs, IReadOnlyList<RecordedChange> Changes)
{
    /// <summary>The key as text.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string KeyText => Utf8Text.OfKey(Key.Span);

    /// <summary>
    /// Whether it has only the manual changes. A baseline then also stands after each gap in which programs have
    /// changed the key, with the record that they left.
    /// </summary>
    internal bool IsManual { get; init; }

    /// <summary>Whether the first of the changes found no record.</summary>
    internal bool BeginsWithCreation { get; init; }

    /// <summary>Returns the change whose record the key had at a time, or null if it had none.</summary>
    /// <param name="timeMs">Not before <see cref="CompleteSinceMs"/>.</param>
    internal RecordedChange? At(long timeMs) =>
        Changes.LastOrDefault(change => change.TimeMs <= timeMs) is { } last && last.IsLiveAt(timeMs) ? last : null;

    /// <summary>bytes16 key, u64 complete since, list of changes, u8 1 = manual, u8 1 = begins with its creation.</summary>
    internal static void Encode(ref WireWriter writer, KeyHistory history)
    {
        writer.Bytes16(history.Key.Span);
        writer.UInt64((ulong)history.CompleteSinceMs);
        writer.List(history.Changes, RecordedChange.Encode);
        if (history.IsManual || history.BeginsWithCreation) writer.Bool(history.IsManual);
        if (history.BeginsWithCreation) writer.Bool(true);
    }

    internal static KeyHistory Decode(ref WireReader reader) =>
        new(reader.ReadBytes16().ToArray(), (long)reader.ReadUInt64(), reader.ReadList(RecordedChange.Decode, HistoryPolicy.MaxKeep + 1))
        {
            IsManual = reader.Remaining > 0 && reader.ReadBool(),
            BeginsWithCreation = reader.Remaining > 0 && reader.ReadBool(),
        };
}
