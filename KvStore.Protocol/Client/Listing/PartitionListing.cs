using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Listing;

/// <summary>
/// Lists ranges of one partition as of one log index, with the polls of a watch. It has no I/O. It lists one range
/// after the other, and then brings the earlier ones to the index of the last
/// (docs/decisions/062-records-at-one-moment.md).
/// </summary>
/// <param name="partitions">How many the cluster has.</param>
internal sealed class PartitionListing(ushort partition, int partitions, RangeCopy[] copies)
{
    /// <summary>Each change of the primary costs one. So does a reader that falls behind the writers.</summary>
    private const int MaxRestarts = 20;

    private int _restarts;

    /// <summary>The node to ask next. 0 = any, which names the primary.</summary>
    public ushort Node { get; set; }

    public bool IsComplete => Next is null;

    /// <summary>The time of the moment. It decides which records have expired.</summary>
    public ulong TimeMs { get; private set; }

    public IReadOnlyList<RangeCopy> Copies => copies;

    /// <summary>The request that continues a listing that is not complete.</summary>
    public ChangesRequest Poll
    {
        get
        {
            var copy = Next!;
            return new ChangesRequest
            {
                Node = Node,
                Prefix = copy.Range.Prefix,
                KeysOnly = copy.Range.KeysOnly,
                PartitionCount = (ushort)partitions,
                Watcher = 0,
                Positions = [copy.IsListed ? copy.Position with { NextKey = LastKeyOf(copy.Range) } : copy.Position],
            };
        }
    }

    private ulong Index => copies.Max(copy => copy.Position.Index);

    private RangeCopy? Next
    {
        get
        {
            var index = Index;
            return Array.Find(copies, copy => !copy.IsListed)
                ?? Array.Find(copies, copy => copy.Position.Index < index);
        }
    }

    /// <summary>
    /// Takes the reply to <see cref="Poll"/>. Returns whether the listing has come closer to its end.
    /// </summary>
    /// <exception cref="KvException">The records are too large, or the listing has begun too often.</exception>
    public bool OnReply(ChangesReply reply)
    {
        if (reply.Partitions is not [var news]) return false;
        Node = news.IsElsewhere ? news.Primary : reply.Node;
        if (news.IsElsewhere) return false;
        var copy = Next!;
        var before = copy.Position;
        if (copy.IsListed && !news.BeginsListing)
        {
            copy.AddChanges(news, through: Index);
            return copy.Position.Index > before.Index;
        }

        if (news.BeginsListing && before.Feed != 0 && ++_restarts > MaxRestarts) throw Outrun();
        copy.AddPage(news);
        TimeMs = Math.Max(TimeMs, news.TimeMs);
        return news.BeginsListing || copy.IsListed || !before.NextKey.AsSpan().SequenceEqual(copy.Position.NextKey);
    }

    /// <summary>The failure of a listing that makes no progress although its primary answers.</summary>
    public KvException Outrun() =>
        new(KvError.Overloaded, $"the records or the primary of partition {partition} change faster than they are read")
        {
            Advice = "repeat this when fewer writes run, or closer to the cluster. A scan with a limit joins pages",
        };

    /// <summary>
    /// Only the reply with a page says up to which index its changes are complete. So a copy that needs only changes
    /// asks for the page at the last possible key, which comes with every change, and not only the last of each key.
    /// </summary>
    private static byte[] LastKeyOf(ScanRequest range)
    {
        var key = new byte[Limits.KeyBytes];
        key.AsSpan().Fill(byte.MaxValue);
        range.Prefix.CopyTo(key);
        return key;
    }
}
