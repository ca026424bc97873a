using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Runs the client's <see cref="WatchState"/> in the simulation, in the steps of <see cref="Watcher"/>.</summary>
internal sealed class SimWatcher(SimLink link, CoordinationHistory history, string prefix, WatchOptions options)
{
    private const long TimeoutMs = 5_000;

    private readonly Queue<(ChangesRequest Poll, byte[]? Body, KvException? Failure, long ArrivedMs)> _inputs = new();
    private HashSet<ushort> _listed = [];
    private WatchState _state = null!;
    private bool _isBusy;
    private long _timerMs;

    /// <summary>The user takes up to this long for an update. The watch does not poll meanwhile.</summary>
    public int BusyMs { get; set; }

    /// <summary>Whether polls go to a random node, which forwards them.</summary>
    public bool IsForwarded { get; set; }

    /// <summary>The node that gets all polls. 0 = as <see cref="IsForwarded"/> says.</summary>
    public int ForwardedBy { get; set; }

    public SimLink Link => link;

    public Action<WatchUpdate>? Updated { get; set; }

    public SeenWatch Seen { get; private set; } = null!;

    /// <summary>Null before the first update.</summary>
    public WatchUpdate? Last { get; private set; }

    public IEnumerable<WatchEvent> Events => Seen.Updates.SelectMany(seen => seen.Update?.Events ?? []);

    /// <param name="askedNode">The node whose view of the primaries the watch begins with. 0 = any.</param>
    public SimWatcher Start(int askedNode = 0)
    {
        var (cluster, node) = (link.Cluster, askedNode == 0 ? link.AnyNode() : askedNode);
        ushort[] primaries = [.. cluster.Topology.Partitions.Select(partition => cluster.IsUp(node) ? cluster[node].LeaderOf(partition).Value : (ushort)0)];
        _state = new WatchState(
            Encoding.UTF8.GetBytes(prefix), options with { Timeout = Timeout.InfiniteTimeSpan }, primaries, link.Random.NextUInt64(), link.NowMs);
        history.Watches.Add(Seen = new SeenWatch(prefix, options, link.NowMs) { IsPrompt = BusyMs == 0 && link.LateMs == 0 });
        Advance();
        return this;
    }

    public void Close()
    {
        if (Seen.EndedMs != long.MaxValue) return;
        Seen.EndedMs = link.NowMs;
        foreach (var poll in _state.Close()) Send(poll);
    }

    /// <summary>The user takes no update until <see cref="Resume"/>.</summary>
    public void Suspend() => _isBusy = true;

    public void Resume()
    {
        _isBusy = false;
        Advance();
    }

    private void Advance()
    {
        while (!_isBusy && Seen.EndedMs == long.MaxValue)
        {
            while (_inputs.TryDequeue(out var input)) Take(input.Poll, input.Body, input.Failure, input.ArrivedMs);
            var update = _state.TakeUpdate(link.NowMs);
            if (update is not null || (Last is not null && _listed.Count > 0))
            {
                Seen.Updates.Add(new SeenUpdate(link.NowMs, update, _listed));
                _listed = [];
            }

            if (update is null)
            {
                Wait();
                return;
            }

            Show(update);
        }
    }

    private void Take(ChangesRequest poll, byte[]? body, KvException? failure, long arrivedMs)
    {
        if (failure is not null)
        {
            _state.OnFailure(poll, failure, link.NowMs);
            return;
        }

        var reply = ChangesReply.Decode(body);
        _listed.UnionWith(reply.Partitions.Where(news => news.BeginsListing).Select(news => news.Position.Partition));
        _listed.UnionWith(poll.Positions.Where(position => position.IsListing).Select(position => position.Partition));
        _state.OnReply(poll, reply, arrivedMs, link.NowMs);
    }

    private void Show(WatchUpdate update)
    {
        Last = update;
        Updated?.Invoke(update);
        if (BusyMs == 0) return;
        Suspend();
        link.After(link.Random.Next(BusyMs), Resume);
    }

    private void Wait()
    {
        foreach (var poll in _state.TakePolls(link.NowMs)) Send(poll);
        var dueMs = Math.Max(_state.NextDueMs(link.NowMs), link.NowMs + 1);
        if (dueMs >= long.MaxValue / 2 || (_timerMs > link.NowMs && _timerMs <= dueMs)) return;
        _timerMs = dueMs;
        link.After(dueMs - link.NowMs, Advance);
    }

    private int NodeFor(ChangesRequest poll) => ForwardedBy != 0 ? ForwardedBy : link.Prefer(IsForwarded ? 0 : poll.Node);

    private void Send(ChangesRequest poll) =>
        link.Send(NodeFor(poll), FrameType.Changes, poll.Encode, TimeoutMs + poll.WaitMs, (body, failure) =>
        {
            _inputs.Enqueue((poll, body, failure, link.NowMs));
            Advance();
        });
}
