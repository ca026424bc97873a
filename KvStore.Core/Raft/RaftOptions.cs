namespace KvStore.Core.Raft;

/// <summary>The settings of one group. Times in milliseconds, sizes in bytes as the driver counts entries.</summary>
internal sealed class RaftOptions
{
    /// <summary>A follower without a leader waits for one to two of these before it campaigns. A leadership transfer gives up after one.</summary>
    public int ElectionTimeoutMs { get; init; } = 1000;

    /// <summary>A candidate repeats a request without a reply after one to one and a half of these. The wait doubles with each repetition.</summary>
    public int CampaignTimeoutMs => ElectionTimeoutMs * 2 / 5;

    /// <summary>
    /// When a majority has granted a pre-vote, the candidate still waits for the other voters, because one of them may have a longer log. This is how
    /// long, counted from the question. 0 = not at all.
    /// </summary>
    public int PreVoteTimeoutMs { get; init; }

    /// <summary>If a candidate was denied because another replica still has a live leader, it asks again after this time.</summary>
    public int LeaderAliveRetryMs => ElectionTimeoutMs / 10;

    /// <summary>A candidate that lost waits a random time from here ...</summary>
    public int LostVoteMinMs => ElectionTimeoutMs / 10;

    /// <summary>... to here, at first; to twice and four times this if it has met a rival again.</summary>
    public int LostVoteMaxMs => ElectionTimeoutMs * 3 / 10;

    /// <summary>
    /// If a leader gets no answer for this long, it sends again. Then it waits twice as long, and so on, up to <see cref="MaxRetransmitMs"/>.
    /// </summary>
    public int RetransmitMs => ElectionTimeoutMs / 2;

    public int MaxRetransmitMs => ElectionTimeoutMs * 4;

    /// <summary>
    /// How long a new commit index waits for an entry that takes it along to the followers. After this time, or up to twice as long, it is sent
    /// alone. 0 = at once.
    /// </summary>
    public int CommitNoticeMs { get; init; }

    /// <summary>How many bytes may be sent to one follower before it acknowledges them. One entry is always permitted.</summary>
    public int MaxInflightBytes { get; init; } = 4 << 20;

    /// <summary>How many messages with entries may be sent to one follower before it acknowledges them.</summary>
    public int MaxInflightMessages { get; init; } = 256;

    /// <summary>The size of the entries in one message. A larger entry is sent alone, with nothing else in flight to the follower.</summary>
    public int MaxAppendBytes { get; init; } = 256 << 10;

    /// <summary>An empty follower gets a snapshot if the committed entries are larger than this. Their effect is smaller than they are.</summary>
    public int MaxReplayBytes { get; init; } = int.MaxValue;

    /// <summary>
    /// A new replica that begins with stale data gets a snapshot if the entries that it missed before it was added are
    /// larger than this.
    /// </summary>
    internal Func<long> MaxStaleReplayBytes { get; init; } = () => long.MaxValue;

    public int MaxAppendEntries { get; init; } = 1024;

    /// <summary>The size of entries that are appended but not committed. Beyond it, proposals are refused. One entry is always permitted.</summary>
    public long MaxUncommittedBytes { get; init; } = 16 << 20;

    /// <summary>
    /// Whether the leader of this group may apply committed entries that its own disk lacks. The driver must not
    /// persist their effects before the entries.
    /// </summary>
    internal Func<RaftConfiguration, bool> AppliesUnsynced { get; init; } = _ => false;

    /// <summary>Null if the driver promises nothing.</summary>
    internal IPromise? Promise { get; init; }
}
