using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>A watcher of etcd keys. It asks for each page of the history where the last one has ended, through any node.</summary>
internal sealed class SimHistoryWatcher(EtcdCaller caller, KeyRange keys, long from, Action<HistoryChange> onChange)
{
    public const int MaxWaitMs = 3_000;

    private bool _isClosed;

    /// <summary>The first revision that it has not seen.</summary>
    public long Next { get; private set; } = from;

    /// <summary>It waits up to this long between two pages.</summary>
    public int BusyMs { get; set; }

    public EtcdCaller Caller => caller;

    public void Close() => _isClosed = true;

    public void Poll()
    {
        if (_isClosed) return;
        var link = caller.Link;
        var poll = new HistoryRequest(keys, Next) { WaitMs = (uint)link.Random.Next(MaxWaitMs) };
        if (link.Random.Chance(1, 4)) caller.Read(link.AnyNode(), poll with { IsFromFollower = true });
        caller.Read(link.AnyNode(), poll, page =>
        {
            if (page is not null) Next = Math.Max(page.Next, page.Oldest);
            foreach (var change in page?.Changes ?? []) onChange(change);
            link.After(link.Random.Next(1 + BusyMs + (page is null ? 200 : 0)), Poll);
        });
    }
}
