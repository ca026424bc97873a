using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Primitives;
using KvStore.Daemon.Etcd.Concurrency;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>
/// The callers, lease holders and watchers of the etcd keys in a random run, and kvd's own writers of these keys. They draw from their own random stream.
/// </summary>
/// <param name="valueBytes">Some values are up to this long.</param>
internal sealed class EtcdClients(SimCluster cluster, ObservedEtcdCalls history, Prng random, int valueBytes)
{
    private readonly CallDraw _draw = new(random.Fork(), history, valueBytes) { ReadsPast = !EtcdChecker.HasShortHistory(cluster) };
    private readonly QueueCalls _lock = new(CallDraw.Bytes("lock"));
    private readonly List<SimHistoryWatcher> _followers = [];

    /// <summary>The leases whose grants were acknowledged. No id is granted twice.</summary>
    private readonly List<long> _leases = [];
    private long _lastLease;
    private long _lastRareRevision = 1;
    private ulong _lastIndex = 1;
    private bool _isEnabled;
    private bool _isStopped;

    /// <summary>The watchers that have not been replaced. They continue after <see cref="Stop"/>.</summary>
    public IReadOnlyList<SimHistoryWatcher> Followers => _followers;

    /// <summary>Several listeners turn history on at once. All else begins when one has succeeded.</summary>
    public void Start()
    {
        for (var i = 0; i < 3; i++) Enable(NewCaller());
    }

    public void Stop()
    {
        _isStopped = true;
        foreach (var follower in _followers) (follower.BusyMs, follower.Caller.Link.LostPercent) = (0, 0);
    }

    /// <summary>Sends fast writes and reads to a node that is being cut off. Its writes must be merged later, and its state is soon old.</summary>
    public void Gather(int node, long untilNs)
    {
        if (_isEnabled) Gather(NewCaller(), node, untilNs);
    }

    /// <summary>A merge that loses to a later write has no row. So half of the writes go to keys under "d", which no other client puts.</summary>
    private void Gather(EtcdCaller caller, int node, long untilNs) => After(150, () =>
    {
        var write = random.Chance(1, 2) ? _draw.PutOrDelete() : CallDraw.Op(_draw.Put(CallDraw.Bytes($"d{random.Next(40)}")));
        if (random.Chance(2, 3)) caller.Write(node, WriteMode.Fast, write);
        else caller.Call(node, random.Next(3) switch
        {
            0 => SerializableRange(),
            1 => new EtcdCall { Txn = _draw.Swap(_draw.Key()) },
            _ => new EtcdCall { Range = _draw.Range() },
        });
        if (cluster.World.NowNs < untilNs) Gather(caller, node, untilNs);
    });

    private EtcdCaller NewCaller() => new(new SimLink(cluster, random.Fork()) { LostPercent = random.Chance(2, 3) ? 0 : random.Next(10) }, history)
    {
        TimeoutMs = random.Chance(1, 2) ? 5_000 : 1_500,
    };

    private void After(int atMostMs, Action action) => cluster.World.After(1 + (random.Next(atMostMs * 1_000) * 1_000L), () =>
    {
        if (!_isStopped) action();
    });

    private void Enable(EtcdCaller caller) => caller.Call(caller.Link.AnyNode(), new EtcdCall { Enable = new EmptyRequest() }, ended: seen =>
    {
        if (_isEnabled || _isStopped) return;
        _isEnabled = seen.Response is not null;
        if (_isEnabled) Begin();
        else After(200, () => Enable(caller));
    });

    private void Begin()
    {
        for (var i = 0; i < 2; i++)
        {
            Burst(NewCaller(), thinkMs: random.Next(100, 600));
            Grant(NewCaller());
        }

        FillAndDelete(NewCaller());
        WriteRarely(NewCaller());
        Resume(NewCaller());
        Follow(EtcdKeys.All, from: 1, busyMs: 0);
        FollowSome();
    }

    /// <summary>Requests come in bursts and do not wait for each other, so that they meet at the latches.</summary>
    private void Burst(EtcdCaller caller, int thinkMs) => After(2 * thinkMs, () =>
    {
        for (var left = random.Next(1, 9); left > 0; left--) After(random.Chance(1, 2) ? 1 : 10, () => Request(caller));
        if (random.Chance(1, 20) && _draw.ReadsPast)
            for (var i = 0; i < 2; i++) Call(caller, new EtcdCall { Compact = new CompactionRequest { Revision = _draw.Revision() } });
        Burst(caller, thinkMs);
    });

    private void Request(EtcdCaller caller)
    {
        var (node, lease) = (caller.Link.AnyNode(), random.Chance(1, 3) ? RecentLease() : 0);
        switch (random.Next(24))
        {
            case < 3: PutAndRead(caller, node, lease); break;
            case < 6: Call(caller, new EtcdCall { Range = _draw.Range() }); break;
            case 6: Call(caller, SerializableRange()); break;
            case 7: Call(caller, new EtcdCall { DeleteRange = _draw.Delete() }); break;
            case < 10: Call(caller, new EtcdCall { Txn = _draw.Swap(_draw.Key()) }); break;
            case 10: Transfer(caller); break;
            case < 16: Call(caller, new EtcdCall { Txn = _draw.ValidTxn(lease) }, lease); break;
            case < 18: caller.Write(node, WriteMode.Strong, [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => _draw.PutOrDelete())]); break;
            case < 21: caller.Write(node, WriteMode.Fast, _draw.PutOrDelete()); break;
            case 21 when _draw.ReadsPast: caller.Read(node, PastRequest()); break;
            case 22: Call(caller, new EtcdCall { Put = new PutRequest(_draw.Put(_draw.Key())) { IgnoreLease = true } }); break;
            default: Call(caller, lease == 0 ? new EtcdCall { Enable = new EmptyRequest() } : TimeToLive(lease), lease); break;
        }
    }

    private EtcdCall SerializableRange() => new() { Range = new RangeRequest(_draw.Range()) { Serializable = true } };

    /// <summary>The node's own replica has seldom applied the put when the read arrives.</summary>
    private void PutAndRead(EtcdCaller caller, int node, long lease) => caller.Call(
        node, new EtcdCall { Put = _draw.Put(_draw.Key(), lease) }, lease,
        _ => After(1, () => caller.Call(node, SerializableRange())));

    private static EtcdCall TimeToLive(long lease) => new() { LeaseTimeToLive = new LeaseTimeToLiveRequest { ID = lease, Keys = true } };

    private static void Call(EtcdCaller caller, EtcdCall call, long lease = 0, Action<SeenCall>? ended = null) =>
        caller.Call(caller.Link.AnyNode(), call, lease, ended);

    private long RecentLease() => _leases.Count == 0 ? 0 : _leases[^(1 + random.Next(Math.Min(3, _leases.Count)))];

    private HistoryRequest PastRequest()
    {
        var (isAt, isLogIndex) = (random.Chance(1, 2), random.Chance(1, 2));
        var revision = isLogIndex ? Math.Max(1, (long)_lastIndex - random.Next(20)) : _draw.Revision();
        return new HistoryRequest(isAt ? EtcdKeys.RangeOf(_draw.Key().Span) : EtcdKeys.All, revision) { IsAt = isAt, IsLogIndex = isLogIndex };
    }

    /// <summary>Reads two keys, and then writes both if neither has changed.</summary>
    private void Transfer(EtcdCaller caller) => Call(caller, new EtcdCall { Range = new() { Key = CallDraw.Bytes("a"), RangeEnd = CallDraw.Bytes("c") } },
        ended: seen =>
        {
            foreach (var record in (seen.Response as RangeResponse)?.Kvs ?? []) _draw.OnShown(record);
            After(2, () => Call(caller, new EtcdCall { Txn = _draw.Swap([.. new[] { _draw.Key(), _draw.Key() }.Distinct()]) }));
        });

    /// <summary>Deletes more keys under "e" than an entry lists, while other calls read and write one of them. The values are short, or
    /// their fragments would take a second on the slowest links.</summary>
    private void FillAndDelete(EtcdCaller caller) => After(4_000, () =>
    {
        var puts = Enumerable.Range(0, random.Next(8, 40)).Select(n => _draw.Put(CallDraw.Bytes($"e{n}")))
            .Select(put => CallDraw.Op(new PutRequest(put) { PrevKv = false, Value = CallDraw.Bytes(put.Value.ToStringUtf8().TrimEnd('.')) }));
        Call(caller, new EtcdCall { Txn = new TxnRequest { Success = { puts } } }, ended: _ =>
        {
            Call(caller, new EtcdCall { DeleteRange = new DeleteRangeRequest { Key = CallDraw.Bytes("e"), RangeEnd = CallDraw.Bytes("f") } });
            for (var i = 0; i < 3; i++) After(15, () => Call(caller, new EtcdCall { Put = _draw.Put(CallDraw.Bytes($"e{random.Next(8)}")) }));
        });
        FillAndDelete(caller);
    });

    /// <summary>The keys under "Q" lie before all others, so no open range reaches them.</summary>
    private void WriteRarely(EtcdCaller caller) => After(5_000, () =>
    {
        var key = CallDraw.Bytes($"Q{random.Next(3)}");
        Call(caller, random.Chance(2, 3) ? new EtcdCall { Put = _draw.Put(key) } : new EtcdCall { DeleteRange = new DeleteRangeRequest { Key = key } });
        WriteRarely(caller);
    });

    /// <summary>A watch of those keys returns after a long time.</summary>
    private void Resume(EtcdCaller caller) => After(500, () =>
    {
        var keys = random.Chance(1, 2) ? EtcdKeys.RangeOf("Q"u8, "R"u8) : EtcdKeys.RangeOf(CallDraw.Bytes($"Q{random.Next(4)}").Span);
        var from = random.Chance(1, 3) ? _lastRareRevision : 1 + random.Next((int)history.Known.Revision);
        caller.Read(caller.Link.AnyNode(), new HistoryRequest(keys, from));
        Resume(caller);
    });

    /// <summary>Makes the calls of the Lock and Election services. The model says who the owner is at each revision.</summary>
    private void Campaign(EtcdCaller caller, long lease) => Call(caller, _lock.Enter(lease, _draw.Put(_draw.Key()).Value), lease, seen =>
    {
        if (seen.Response is TxnResponse entered) AwaitTurn(caller, _lock.PlaceIn(entered, out _));
    });

    private void AwaitTurn(EtcdCaller caller, LeaderKey place) => After(300, () => Call(caller, _lock.ReadPredecessor(place), ended: seen =>
    {
        if (seen.Response is TxnResponse { Responses: [_, { ResponseRange.Kvs: [] }] })
            After(1_500, () => Call(caller, QueueCalls.Leave(place)));
        else if (seen.Response is not TxnResponse { Succeeded: false }) AwaitTurn(caller, place);
    }));

    private void Grant(EtcdCaller caller) => After(2_000, () =>
    {
        var lease = ++_lastLease;
        Call(caller, new EtcdCall { LeaseGrant = new LeaseGrantRequest { ID = lease, TTL = random.Next(2, 5) } }, lease, seen =>
        {
            if (seen.Response is not null) _leases.Add(lease);
            if (seen.Response is not null) Campaign(caller, lease);
            if (seen.Response is not null) Hold(caller, lease);
            else Grant(caller);
        });
    });

    /// <summary>In the end the holder revokes its lease, or lets it expire. Only holders put keys under "c", so the lease often has one then.</summary>
    private void Hold(EtcdCaller caller, long lease) => After(1_500, () =>
    {
        var choice = random.Next(8);
        if (choice == 0) Call(caller, new EtcdCall { LeaseRevoke = new LeaseId { ID = lease } }, lease);
        else if (choice is 2 or 3) Call(caller, new EtcdCall { Put = _draw.Put(CallDraw.Bytes($"c{lease % 4}"), lease) }, lease);
        else if (choice > 3) Call(caller, new EtcdCall { LeaseKeepAlive = new LeaseId { ID = lease } }, lease);
        if (choice > 1) Hold(caller, lease);
        else Grant(caller);
    });

    private SimHistoryWatcher Follow(KeyRange keys, long from, int busyMs)
    {
        _followers.Add(new SimHistoryWatcher(NewCaller(), keys, from, OnChange) { BusyMs = busyMs });
        _followers[^1].Poll();
        return _followers[^1];
    }

    private void FollowSome()
    {
        var (key, end) = _draw.Keys();
        var follower = Follow(EtcdKeys.RangeOf(key.Span, end.Span), random.Chance(1, 4) ? 1 : _draw.Revision(), random.Chance(1, 2) ? 50 : 3_000);
        After(20_000, () =>
        {
            follower.Close();
            _followers.Remove(follower);
            FollowSome();
        });
    }

    private void OnChange(HistoryChange change)
    {
        if (change.Record.Revision.Index < _lastIndex) return;
        _lastIndex = change.Record.Revision.Index;
        if (change.Key[EtcdKeys.Prefix.Length] == 'Q') _lastRareRevision = change.Record.ModRevision;
        _draw.OnShown(change.Record.IsDeletion ? new KeyValue { Key = KeyValues.KeyOf(change.Key) } : KeyValues.Of(change.Key, change.Record));
    }
}
