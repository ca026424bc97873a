using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Load;

/// <summary>All clients of a run.</summary>
internal sealed class ChaosLoad(ChaosCluster cluster, ChaosHistory history, ChaosJournal journal, ulong seed, Prng random) : IAsyncDisposable
{
    private const int Routed = 6;
    private const int InSession = 2;
    private const int Steady = 4;
    private const int ThinkMs = 10;
    private const int KvctlThinkMs = 150;
    private const int HastyPauseMs = 25;

    private readonly KeySpace _keys = new(journal, seed);
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _gate = new();
    private readonly List<KvClient> _clients = [];
    private readonly List<Task> _loops = [];
    private int _number;

    public async Task StartAsync(Availability availability)
    {
        Begin(new StrongProbe(await ConnectAsync(cluster.Endpoints), cluster.Partitions, availability, journal).RunAsync(_stop.Token));
        var (routed, session, steady) =
            (await ConnectAsync(cluster.Endpoints), await ConnectAsync(cluster.Endpoints, session: true), await ConnectAsync(cluster.Endpoints));
        for (var i = 0; i < Routed; i++) Begin(routed, Temper.Patient);
        for (var i = 0; i < InSession; i++) Begin(session, Temper.Patient);
        for (var i = 0; i < Steady; i++) Begin(steady, Temper.Steady);
        Begin(routed, Temper.Hasty);
        foreach (var node in cluster.Nodes) await UseAsync(node);
        Begin(new KvctlClient(Interlocked.Increment(ref _number), cluster, _keys, history, journal, Fork()).RunAsync(KvctlThinkMs, _stop.Token));
    }

    /// <summary>From now on, two clients use this node alone. Thread-safe.</summary>
    public async Task UseAsync(ChaosNode node)
    {
        var alone = await ConnectAsync([node.Endpoint], coordinatorOnly: true);
        Begin(alone, Temper.Patient);
        Begin(alone, Temper.Hasty);
    }

    public async Task<KvClient> ConnectAsync(string[] endpoints, bool session = false, bool coordinatorOnly = false)
    {
        var client = await KvClient.ConnectAsync(
            new KvClientOptions { Endpoints = endpoints, SessionConsistency = session, CoordinatorOnly = coordinatorOnly, Name = "chaos" });
        lock (_gate) _clients.Add(client);
        return client;
    }

    /// <summary>Stops the clients, and waits for the requests in flight.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_loops);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
        _stop.Dispose();
    }

    private void Begin(KvClient client, Temper temper) => Begin(
        new ChaosClient(Interlocked.Increment(ref _number), temper, client, _keys, history, journal, Fork())
            .RunAsync(temper == Temper.Hasty ? HastyPauseMs : ThinkMs, _stop.Token));

    private void Begin(Task loop)
    {
        lock (_gate) _loops.Add(loop);
    }

    private Prng Fork()
    {
        lock (_gate) return random.Fork();
    }
}
