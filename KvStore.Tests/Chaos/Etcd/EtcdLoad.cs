using Google.Protobuf;
using Grpc.Core;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Chaos.Coordination;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Simulation.Etcd;

namespace KvStore.Tests.Chaos.Etcd;

/// <summary>Callers and watchers that use the etcd listener of any node over gRPC. The model of the simulation judges what they have seen.</summary>
internal sealed class EtcdLoad : IAsyncDisposable
{
    private const int Callers = 4;
    private const int PeriodMs = 100;
    private const int MaxToldOfEach = 3;
    private static readonly TimeSpan s_catchesUpWithin = TimeSpan.FromSeconds(30);

    /// <summary>These errors promise that the call had no effect.</summary>
    private static readonly string[] s_refusals = ["etcdserver: no leader", "etcdserver: too many requests", "etcdserver: mvcc: database space exceeded"];

    private readonly Lock _gate = new();
    private readonly ObservedEtcdCalls _history = new();
    private readonly SerialOrder _order = new();
    private readonly Dictionary<ChaosNode, EtcdClient> _clients = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly ChaosCluster _cluster;
    private readonly KvClient _reader;
    private readonly ChaosJournal _journal;
    private readonly Prng _random;
    private readonly CallDraw _draw;
    private readonly EtcdWatcher[] _watchers;
    private readonly Task _loops;

    /// <param name="reader">Reads the rows of the history while they are made, because they expire.</param>
    public EtcdLoad(ChaosCluster cluster, KvClient reader, ChaosJournal journal, Prng random)
    {
        (_cluster, _reader, _journal, _random) = (cluster, reader, journal, random);
        _draw = new CallDraw(random, _history, valueBytes: 200);
        _watchers = [new EtcdWatcher("a*", AnyNode, journal), new EtcdWatcher("b*", AnyNode, journal), new EtcdWatcher("a0", AnyNode, journal)];
        _loops = Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => ClientLoop.RunAsync("an etcd caller", PeriodMs, CallAsync, journal, _stop.Token))
            .Append(ClientLoop.RunAsync("the reader of the history", periodMs: 2_000, ReadRowsAsync, journal, _stop.Token)));
    }

    public static IReadOnlyList<string> Checks { get; } = ["etcd-rows", "etcd-responses", "etcd-order", "etcd-watch"];

    public string Summary => $"etcd: {_history.Calls.Count(seen => seen.Response is not null)} calls answered, {_history.Calls.Count(seen => seen.IsRefused)} "
        + $"refused, {_history.Calls.Count(seen => seen.IsUnknown)} unknown; {_order.Last} revisions; {_watchers.Sum(each => each.Events.Count)} events on "
        + $"{_watchers.Sum(each => each.Streams)} streams";

    /// <summary>Stops the callers. The watchers continue.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _loops;
    }

    /// <summary>Makes the checks, when the cluster is at rest.</summary>
    public async Task CheckAsync()
    {
        try
        {
            await ReadRowsAsync();
        }
        catch (Exception failure) when (failure is KvException or InvalidDataException)
        {
            _journal.Problem("etcd-rows", failure.Message);
            return;
        }

        var authors = new RowAuthors(_history, _order);
        Report("etcd-responses", authors.PlaceAnswered());
        Report("etcd-rows", authors.MatchRest());
        Report("etcd-order", authors.RealTimeProblems());
        Report("etcd-responses", authors.PlaceErrors());
        Report("etcd-rows", [_order.Last > 1 ? null : "no call has changed a key"]);
        Report("etcd-watch", await Task.WhenAll(_watchers.Select(watcher => watcher.CompareAsync(_order, s_catchesUpWithin))));
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        foreach (var watcher in _watchers) await watcher.DisposeAsync();
        foreach (var client in _clients.Values) client.Dispose();
        _stop.Dispose();
    }

    private static async Task<(IMessage Response, ResponseHeader Header)> SendAsync(EtcdClient client, EtcdCall call)
    {
        IMessage response = call.Txn is { } txn ? await client.SendAsync(txn) : await client.SendAsync(call.Range);
        return (response, response is TxnResponse done ? done.Header : ((RangeResponse)response).Header);
    }

    private void Report(string check, IEnumerable<string?> problems)
    {
        foreach (var problem in problems.OfType<string>().Take(MaxToldOfEach)) _journal.Problem(check, problem);
    }

    private EtcdClient AnyNode()
    {
        lock (_gate)
        {
            var nodes = _cluster.Nodes;
            var node = nodes[_random.Next(nodes.Count)];
            if (!_clients.TryGetValue(node, out var client)) _clients[node] = client = new EtcdClient(node.EtcdUrl) { Timeout = TimeSpan.FromSeconds(7) };
            return client;
        }
    }

    private EtcdCall Draw() => _random.Next(4) switch
    {
        0 => new EtcdCall { Range = _draw.Range() },
        1 => new EtcdCall { Txn = _draw.Swap(_draw.Key()) },
        _ => new EtcdCall { Txn = _draw.ValidTxn(lease: 0) },
    };

    private async Task CallAsync()
    {
        SeenCall seen;
        lock (_gate) _history.Calls.Add(seen = new SeenCall(_history.Calls.Count, Draw(), Lease: 0, Native: null, _journal.NowNs, _history.Known));
        try
        {
            var (response, header) = await SendAsync(AnyNode(), seen.Call);
            (header.ClusterId, header.MemberId, header.RaftTerm) = (0, 0, 0);
            (seen.Response, seen.Revision) = (response, header.Revision);
            lock (_gate)
            {
                _history.Learn(header.Revision, compacted: 0);
                foreach (var record in seen.Call.Range is { Revision: 0 } ? ((RangeResponse)response).Kvs : []) _draw.OnShown(record);
            }
        }
        catch (RpcException failure) when (failure.StatusCode is StatusCode.InvalidArgument or StatusCode.OutOfRange)
        {
            seen.Error = failure.Status.Detail;
        }
        catch (RpcException failure)
        {
            var outcome = s_refusals.Contains(failure.Status.Detail) ? Outcome.NotApplied : Outcome.Unknown;
            seen.Failure = new KvException(KvError.Unavailable, failure.Message, outcome);
        }

        seen.CompletedNs = _journal.NowNs;
    }

    private async Task ReadRowsAsync()
    {
        HistoryReply page;
        do
        {
            page = await _reader.HistoryAsync(new HistoryRequest(EtcdKeys.All, _order.Last + 1), CancellationToken.None);
            if (page.Oldest != 0) throw new InvalidDataException($"revision {_order.Last + 1} is gone: the oldest is {page.Oldest}");
            foreach (var row in page.Changes.GroupBy(change => change.Record.ModRevision))
            {
                var problem = row.Key == _order.Last + 1 ? _order.Add([.. row]) : $"revision {row.Key} follows {_order.Last}";
                if (problem is not null) throw new InvalidDataException(problem);
            }
        }
        while (page.Next <= page.Current);
    }
}
