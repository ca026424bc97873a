using System.Collections.Concurrent;
using Grpc.Core;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Simulation.Etcd;

namespace KvStore.Tests.Chaos.Etcd;

/// <summary>Watches etcd keys from the first change on. When its stream ends, it resumes behind its last event on any node, as etcd's clients do.</summary>
internal sealed class EtcdWatcher : IAsyncDisposable
{
    private const int ResumePeriodMs = 200;

    private readonly string _keys;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _loop;
    private long _next = 2;

    /// <param name="keys">A key, or a prefix with a * at its end.</param>
    /// <param name="anyNode">A stream ends after the client's timeout at the latest.</param>
    public EtcdWatcher(string keys, Func<EtcdClient> anyNode, ChaosJournal journal)
    {
        _keys = keys;
        _loop = Coordination.ClientLoop.RunAsync($"the etcd watcher of {keys}", ResumePeriodMs, () => FollowAsync(anyNode()), journal, _stop.Token);
    }

    public ConcurrentQueue<KeyValue> Events { get; } = [];

    public int Streams { get; private set; }

    /// <summary>Returns how its events differ from the history, or null.</summary>
    public async Task<string?> CompareAsync(SerialOrder order, TimeSpan timeout)
    {
        var due = order.Rows.SelectMany(row => row.Changes).Select(change => change.Record)
            .Where(record => record.Key.ToStringUtf8().StartsWith(_keys.TrimEnd('*'), StringComparison.Ordinal)).ToList();
        await Eventually.HoldsAsync(() => Task.FromResult(Events.Count >= due.Count), timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var seen = Events.ToList();
        var same = seen.Zip(due).TakeWhile(pair => pair.First.Equals(pair.Second)).Count();
        return same == seen.Count && same == due.Count
            ? null
            : SeenCall.Show($"event {same} of the watch of {_keys} is [{seen.ElementAtOrDefault(same)}], but the history has [{due.ElementAtOrDefault(same)}]");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _loop;
        _stop.Dispose();
    }

    private async Task FollowAsync(EtcdClient client)
    {
        using var stream = client.Open<WatchResponse>("Watch/Watch");
        await using var closing = _stop.Token.Register(stream.Dispose);
        try
        {
            await stream.SendAsync(new WatchRequest { CreateRequest = EtcdClient.Watch(_keys, _next) });
            while (true)
            {
                var response = await stream.NextAsync();
                if (response.Canceled) throw new InvalidDataException($"the watch from {_next} was cancelled: {response}");
                if (response.Created) Streams++;
                foreach (var change in response.Events) Events.Enqueue(change.Kv);
                if (response.Events is [.., var last]) _next = last.Kv.ModRevision + 1;
            }
        }
        catch (Exception end) when (end is RpcException or ObjectDisposedException)
        {
            // The next stream resumes.
        }
    }
}
