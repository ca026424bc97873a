namespace KvStore.Core.Node.Runtime;

/// <summary>Why a request waits or is refused. docs/runbooks/overloaded.md has the remedy for each cause.</summary>
internal sealed class OverloadCause
{
    public const string NoMemory = "unanswered requests and unread answers take too much of this node's memory";
    public const string UnreadAnswers =
        "too many large answers wait to be read: read them as they come, or ask for fewer at a time";

    public const string DiskIsBusy = "too many reads wait for the disk";

    private static readonly List<OverloadCause> s_all = [];

    public static readonly OverloadCause LogBacklog =
        new("log_backlog", "writes arrive faster than {node} can commit them", marksNode: true);

    public static readonly OverloadCause StalledPartition =
        new("stalled_partition", "{node} waits for the partition's earlier writes to commit or apply");

    public static readonly OverloadCause WriteThrottle =
        new("write_throttle", "{node} throttles writes, because flush or compaction is behind", marksNode: true);

    public static readonly OverloadCause LongFlush =
        new("long_flush", "{node} limits the write rate, because a replica's flush takes long", marksNode: true);

    public static readonly OverloadCause WriteStall =
        new("write_stall", "write stall: the memtables or level 0 of {node} are full");

    public static readonly OverloadCause Uncommitted =
        new("uncommitted", "the uncommitted writes on {node} exceed limits.uncommitted");

    public static readonly OverloadCause UncommittedPerPartition = new(
        "uncommitted_per_partition", "the uncommitted writes on {node} exceed limits.uncommitted_per_partition");

    public static readonly OverloadCause ApplyQueue =
        new("apply_queue", "too many committed entries on {node} wait to be applied");

    public static readonly OverloadCause HistorySize =
        new("history_size", "the key histories grow faster than {node} trims them");

    public static readonly OverloadCause KeyContention =
        new("key_contention", "too many etcd transactions on {node} wait for the same keys");

    public static readonly OverloadCause DetachedWrites =
        new("detached_writes", "too many fast writes on {node} wait to be applied or merged");

    public static readonly OverloadCause PeerLink =
        new("peer_link", "too many large writes wait for the link from {node} to the primary", marksNode: true);

    public static readonly OverloadCause ConnectionBacklog =
        new("connection_backlog", "the connection sends writes faster than {node} can serve them", marksNode: true);

    public static readonly OverloadCause ConcurrentWrites =
        new("concurrent_writes", "the client has more concurrent writes than {node} can serve", marksNode: true);

    public static readonly OverloadCause Memory = new("memory", NoMemory);

    public static readonly OverloadCause DiskReads = new("disk_reads", DiskIsBusy);

    /// <summary>A limit on connections, watches, snapshots or waiting requests. The refusal's message names it.</summary>
    public static readonly OverloadCause Quota = new("quota", "a quota of {node} is used up");

    private readonly string _message;
    private Tuple<string, string>? _lastMessage;

    private OverloadCause(string name, string message, bool marksNode = false)
    {
        (Number, Name, _message, MarksNode) = (s_all.Count, name, message, marksNode);
        s_all.Add(this);
    }

    public static IReadOnlyList<OverloadCause> All => s_all;

    /// <summary>The position in <see cref="All"/>.</summary>
    public int Number { get; }

    /// <summary>The label of the metric.</summary>
    public string Name { get; }

    /// <summary>Whether only the clients' load explains it, so that the status calls the node overloaded.</summary>
    public bool MarksNode { get; }

    /// <summary>Returns the cause of a refusal that has only a message, as those of reads have.</summary>
    public static OverloadCause Of(string message) => message switch
    {
        NoMemory or UnreadAnswers => Memory,
        DiskIsBusy => DiskReads,
        _ => Quota,
    };

    /// <summary>Returns the message for clients and the log. Only the first call for a node allocates.</summary>
    public string MessageOn(string node)
    {
        if (_lastMessage is not { } last || last.Item1 != node)
            _lastMessage = last = Tuple.Create(node, _message.Replace("{node}", node, StringComparison.Ordinal));
        return last.Item2;
    }

    public override string ToString() => Name;
}
