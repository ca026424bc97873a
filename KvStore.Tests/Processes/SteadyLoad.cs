using System.Collections.Concurrent;
using System.Text;
using KvStore.Protocol.Client;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>16 well-behaved clients, each with one request in flight: half strong puts, a quarter each quorum and local gets.</summary>
internal sealed class SteadyLoad : IAsyncDisposable
{
    private const int Clients = 16;
    private const int Keys = 1000;

    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _errors = new();
    private readonly KvClient _client;
    private readonly Task[] _loops;
    private long _done;
    private volatile bool _isLight;

    private SteadyLoad(KvClient client, bool isLight)
    {
        _client = client;
        _isLight = isLight;
        _loops = [.. Enumerable.Range(0, Clients).Select(i => Task.Run(() => LoopAsync(i)))];
    }

    /// <summary>The number of operations that succeeded.</summary>
    public long Done => Volatile.Read(ref _done);

    /// <summary>Uses long timeouts for a busy machine. The load only has to make progress (<see cref="Advance"/>) and lose no request.</summary>
    /// <param name="isLight">
    /// Whether each client sends only ten requests a second, except in <see cref="Advance"/> and <see cref="Restart"/>.
    /// That leaves the CPU to starting nodes, and to other tests.
    /// </param>
    public static async Task<SteadyLoad> StartAsync(KvdCluster cluster, bool isLight = false) => new(await KvClient.ConnectAsync(new KvClientOptions
    {
        Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)],
        Timeout = TimeSpan.FromSeconds(60),
        PingInterval = TimeSpan.FromSeconds(60),
    }), isLight);

    /// <summary>Waits until this many more operations have succeeded, and fails at any error.</summary>
    public void Advance(int operations)
    {
        var goal = Done + operations;
        AtFullSpeed(() => Eventually.Holds(() => Done >= goal || !_errors.IsEmpty));
        ShouldHaveNoErrors();
    }

    /// <summary>Restarts a node with another program. The node stops and hands over its partitions under the full load.</summary>
    public void Restart(KvdProcess node, string program)
    {
        KvdCluster.WaitUntilSafeToStop(node);
        AtFullSpeed(() =>
        {
            Advance(1_000);
            node.Stop().ShouldBe(0);
        });
        node.Program = program;
        node.Start();
    }

    public void ShouldHaveNoErrors() => _errors.ShouldBeEmpty();

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_loops);
        await _client.DisposeAsync();
        _stop.Dispose();
    }

    private void AtFullSpeed(Action action)
    {
        var wasLight = _isLight;
        _isLight = false;
        action();
        _isLight = wasLight;
    }

    private async Task LoopAsync(int loop)
    {
        var random = new Random(loop);
        var value = new byte[256];
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(100 + loop));
        while (!_stop.IsCancellationRequested)
        {
            if (_isLight) await pace.WaitForNextTickAsync();
            var key = Encoding.UTF8.GetBytes($"load{random.Next(Keys)}");
            try
            {
                switch (random.Next(4))
                {
                    case 0: await _client.GetAsync(key, ReadOptions.Quorum, CancellationToken.None); break;
                    case 1: await _client.GetAsync(key, cancellation: CancellationToken.None); break;
                    default: await _client.PutAsync(key, value, WriteOptions.Strong, CancellationToken.None); break;
                }

                Interlocked.Increment(ref _done);
            }
            catch (KvException e)
            {
                _errors.Enqueue($"{e.Code}: {e.Message}");
            }
        }
    }
}
