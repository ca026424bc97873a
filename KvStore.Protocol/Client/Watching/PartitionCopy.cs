using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Watching;

/// <summary>
/// One partition's part of a <see cref="WatchCopy"/>. It applies changes and expiries. It collects a listing aside, and applies the difference when the
/// listing is complete, so that the copy never shows half of one.
/// </summary>
internal sealed class PartitionCopy(WatchCopy copy, ushort partition)
{
    private static readonly Comparer<(ulong AtMs, ReadOnlyMemory<byte> Key)> s_expiryOrder = Comparer<(ulong AtMs, ReadOnlyMemory<byte> Key)>.Create(
        (x, y) => x.AtMs != y.AtMs ? x.AtMs.CompareTo(y.AtMs) : KeyComparer.Instance.Compare(x.Key, y.Key));

    // Most partitions of a watch have no records, so the collections are created on demand.
    private HashSet<ReadOnlyMemory<byte>>? _keys;
    private SortedSet<(ulong AtMs, ReadOnlyMemory<byte> Key)>? _expiries;
    private Dictionary<ReadOnlyMemory<byte>, ScanRecord>? _listing;

    public FeedPosition Position { get; private set; } = new(partition);

    /// <summary>The memory of the listing that is not complete yet.</summary>
    public long ListingBytes { get; private set; }

    public ulong NextExpiryMs => _expiries is { Count: > 0 } expiries ? expiries.Min.AtMs : ulong.MaxValue;

    public void Apply(PartitionChanges news)
    {
        if (news.BeginsListing) (_listing, ListingBytes) = (new Dictionary<ReadOnlyMemory<byte>, ScanRecord>(KeyComparer.Instance), 0);
        foreach (var change in news.Changes)
        {
            if (_listing is null) Apply(change);
            else AddToListing(_listing, change);
        }

        Position = news.Position;
        if (_listing is not null && !Position.IsListing) EndListing(_listing, news.TimeMs);
        Expire(news.TimeMs);
    }

    /// <summary>Deletes the records that have expired. During a listing it does nothing, because a change that it hides may prolong them.</summary>
    /// <param name="nowMs">A time of the primary, up to which the copy has all changes.</param>
    public void Expire(ulong nowMs)
    {
        while (_listing is null && _expiries is { Count: > 0 } && _expiries.Min is var (atMs, key) && atMs <= nowMs)
            Apply(new WatchEvent { Key = key, Previous = copy.Find(key), Cause = DeleteCause.Expired });
    }

    private void Apply(in KeyChange change)
    {
        var record = change.Record;
        Expire((ulong)record.Revision.WallMs);
        var put = new WatchEvent { Key = record.Key, Record = record, Previous = copy.Find(record.Key), Revision = record.Revision };
        if (change.Kind == ChangeKind.Put) Apply(put);
        else if (put.Previous is not null) Apply(put with { Record = null, Cause = CauseOf(change.Kind) });
    }

    private static DeleteCause CauseOf(ChangeKind kind) => kind switch
    {
        ChangeKind.Delete => DeleteCause.Deleted,
        ChangeKind.LeaseEnded => DeleteCause.Lease,
        _ => DeleteCause.Unknown,
    };

    private void AddToListing(Dictionary<ReadOnlyMemory<byte>, ScanRecord> listing, in KeyChange change)
    {
        if (listing.Remove(change.Record.Key, out var replaced)) ListingBytes -= WatchCopy.BytesOf(replaced);
        if (change.Kind != ChangeKind.Put) return;
        listing.Add(change.Record.Key, change.Record);
        ListingBytes += WatchCopy.BytesOf(change.Record);
    }

    private void EndListing(Dictionary<ReadOnlyMemory<byte>, ScanRecord> listing, ulong nowMs)
    {
        (_listing, ListingBytes) = (null, 0);
        foreach (var key in listing.Keys.Union(_keys ?? [], KeyComparer.Instance).Order(KeyComparer.Instance).ToArray())
        {
            var difference = new WatchEvent { Key = key, Previous = copy.Find(key), IsGap = true };
            if (listing.TryGetValue(key, out var record) && !(record.ExpiresAtMs <= nowMs))
            {
                if (difference.Previous?.Revision != record.Revision) Apply(difference with { Record = record, Revision = record.Revision });
            }
            else if (difference.Previous is { } previous)
            {
                Apply(difference with { Cause = previous.ExpiresAtMs <= nowMs ? DeleteCause.Expired : DeleteCause.Unknown });
            }
        }
    }

    private void Apply(WatchEvent change)
    {
        _keys?.Remove(change.Key);
        if (change.Previous?.ExpiresAtMs is { } before) _expiries!.Remove((before, change.Key));
        if (change.Record is { } record)
        {
            (_keys ??= new HashSet<ReadOnlyMemory<byte>>(KeyComparer.Instance)).Add(record.Key);
            if (record.ExpiresAtMs is { } atMs) (_expiries ??= new SortedSet<(ulong, ReadOnlyMemory<byte>)>(s_expiryOrder)).Add((atMs, record.Key));
        }

        copy.Apply(change);
    }
}
