using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>Watches, leases, locks and counters of the C# client, on real nodes.</summary>
internal sealed class CoordinationClientTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    private KvdCluster _cluster = null!;
    private KvClient _client = null!;

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Default);
        _client = await ConnectAsync(_cluster);
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        _cluster.Dispose();
    }

    [Test]
    public async Task A_watch_shows_the_records_and_then_each_change_with_its_cause([Values] bool isForwarded)
    {
        var prefix = $"app{isForwarded}/";
        await using var watching = await ConnectAsync(_cluster, isForwarded);
        await _client.PutAsync(Bytes($"{prefix}b"), Bytes("1"));
        await _client.PutAsync(Bytes($"{prefix}a"), Bytes("2"));
        await using var watch = new Events(watching.WatchAsync(Bytes(prefix)), prefix);
        (await watch.NextAsync(2)).ShouldBe(["a=2", "b=1"]);

        await _client.PutAsync(Bytes("other"), Bytes("0"));
        await _client.PutAsync(Bytes($"{prefix}a"), Bytes("3"), WriteOptions.Fast);
        await _client.DeleteAsync(Bytes($"{prefix}a"));
        (await watch.NextAsync(2)).ShouldBe(["a=3 was 2", "a Deleted was 3"]);

        await _client.PutAsync(Bytes($"{prefix}t"), Bytes("4"), new WriteOptions(TtlMs: 200));
        (await watch.NextAsync(2)).ShouldBe(["t=4", "t Expired was 4"]);

        await using (var lease = await _client.GrantAsync(Bytes($"{prefix}l"), s_patience))
        {
            await _client.PutAsync(lease.Name, Bytes("5"), new WriteOptions { Lease = lease.Id });
            (await _client.GetAsync(lease.Name)).Lease.ShouldBe(lease.Id);
        }

        (await watch.NextAsync(2)).ShouldBe(["l=5", "l Lease was 5"]);
        watch.Records.ShouldBe(["b"]);
    }

    [Test]
    public async Task More_watches_than_a_connection_has_places_delay_no_other_request()
    {
        const int count = 3 * Limits.PendingRequests / 2;
        var watches = Enumerable.Range(0, count).Select(_ => _client.WatchAsync(Bytes("{many}")).GetAsyncEnumerator()).ToArray();
        await Task.WhenAll(watches.Select(watch => watch.MoveNextAsync().AsTask())).WaitAsync(s_patience);
        var changes = Task.WhenAll(watches.Select(watch => watch.MoveNextAsync().AsTask()));
        await _client.PutAsync(Bytes("{many}k"), Bytes("v"));
        await changes.WaitAsync(s_patience);
        watches.ShouldAllBe(watch => watch.Current.Events.Count == 1);
        foreach (var watch in watches) await watch.DisposeAsync();
    }

    [Test]
    public async Task A_watch_ends_when_it_is_cancelled_or_its_copy_is_too_large()
    {
        using var stop = new CancellationTokenSource();
        await using var cancelled = _client.WatchAsync(Bytes("large/"), cancellation: stop.Token).GetAsyncEnumerator();
        await cancelled.MoveNextAsync();
        var next = cancelled.MoveNextAsync().AsTask();
        await stop.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(next.WaitAsync(s_patience));

        await _client.PutAsync(Bytes("large/a"), new byte[3 << 20]);
        await using var small = _client.WatchAsync(Bytes("large/"), new WatchOptions { MaxBytes = 1 << 20 }).GetAsyncEnumerator();
        (await Should.ThrowAsync<KvException>(small.MoveNextAsync().AsTask())).Code.ShouldBe(KvError.TooLarge);
        await using var keys = _client.WatchAsync(Bytes("large/"), new WatchOptions { MaxBytes = 1 << 20, KeysOnly = true }).GetAsyncEnumerator();
        await keys.MoveNextAsync();
        keys.Current.Records[Bytes("large/a")].Value.Length.ShouldBe(0);
    }

    [Test]
    public async Task Contenders_hold_a_lock_one_after_the_other_with_rising_fencing_tokens()
    {
        var (fences, holders) = (new List<ulong>(), 0);
        await Task.WhenAll(Enumerable.Range(0, 8).Select(async _ =>
        {
            for (var round = 0; round < 10; round++)
            {
                await using var held = await _client.LockAsync(Bytes("{job}/lock"), new LockOptions { Ttl = s_patience });
                Interlocked.Increment(ref holders).ShouldBe(1);
                fences.Add(held.Fence);
                await _client.BatchAsync(new[] { held.Check, WriteOperation.Add(Bytes("{job}/runs"), 1) });
                Interlocked.Decrement(ref holders);
            }
        })).WaitAsync(s_patience);
        fences.ShouldBe(fences.Distinct().Order());
        (await _client.AddAsync(Bytes("{job}/runs"), 0)).ShouldBe(80);
    }

    [Test]
    public async Task A_waiter_learns_who_holds_the_lock_and_a_holder_that_it_is_lost([Values(0, 100)] int waitMs)
    {
        var key = Bytes($"held{waitMs}");
        var held = await _client.LockAsync(key, new LockOptions { Value = Bytes("first"), Ttl = TimeSpan.FromSeconds(10) });
        var holders = new List<string>();
        var waiter = new LockOptions { Wait = TimeSpan.FromMilliseconds(waitMs), Waiting = holder => holders.Add(Text(holder.Value)) };
        (await Should.ThrowAsync<KvException>(_client.LockAsync(key, waiter))).Code.ShouldBe(KvError.ConditionFailed);
        holders.ShouldBe(["first"]);

        await _client.PutAsync(key, Bytes("evicted"), new WriteOptions { Lease = held.Lease });
        (await Should.ThrowAsync<KvException>(_client.BatchAsync(new[] { held.Check }).AsTask())).Code.ShouldBe(KvError.ConditionFailed);
        held.Lost.WaitHandle.WaitOne(s_patience).ShouldBeTrue();
        held.LostReason.ShouldNotBeNull().ShouldContain("evicted");
        (await Should.ThrowAsync<KvException>(held.DisposeAsync().AsTask())).Code.ShouldBe(KvError.LeaseGone);
        (await _client.GetAsync(key, ReadOptions.Quorum)).Found.ShouldBeFalse("the lock is released all the same");
        await held.DisposeAsync();
    }

    [Test]
    public async Task A_lock_does_not_wait_for_a_record_that_is_no_lock()
    {
        await _client.PutAsync(Bytes("plain"), Bytes("data"));
        var refused = await Should.ThrowAsync<KvException>(_client.LockAsync(Bytes("plain")).WaitAsync(s_patience));
        (refused.Code, refused.Outcome).ShouldBe((KvError.ConditionFailed, Outcome.NotApplied));
        refused.Message.ShouldContain("a record that is not a lock");
        Text((await _client.GetAsync(Bytes("plain"), ReadOptions.Quorum)).Value).ShouldBe("data");
    }

    [Test]
    [Slow]
    public async Task A_lock_and_a_watch_survive_the_death_of_their_primary_and_the_lock_ends_with_its_holder()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        await using var client = await ConnectAsync(cluster);
        var holder = await ConnectAsync(cluster);
        var held = await holder.LockAsync(Bytes("k"), new LockOptions { Value = Bytes("first") });
        await using var watch = new Events(client.WatchAsync(Bytes("")), "");
        (await watch.NextAsync(1)).ShouldBe(["k=first"]);
        var waiter = client.LockAsync(Bytes("k"), new LockOptions { Value = Bytes("second") });

        var primary = (await client.GetAsync(Bytes("k"), ReadOptions.Quorum)).ServedBy;
        cluster[client.KnownTopology!.Members.Single(member => member.Node == primary).Name].Kill();
        await client.PutAsync(Bytes("{k}x"), Bytes("1"), new WriteOptions(Timeout: s_patience));
        (await watch.NextAsync(1)).ShouldBe(["{k}x=1"]);
        (held.Lost.IsCancellationRequested, waiter.IsCompleted).ShouldBe((false, false));

        await holder.DisposeAsync();
        await using var next = await waiter.WaitAsync(s_patience);
        (held.Lost.IsCancellationRequested, held.Remaining).ShouldBe((true, TimeSpan.Zero));
        next.Fence.ShouldBeGreaterThan(held.Fence);

        // A starved primary hands over to the other survivor. The watch then gets the difference, and must mark it as a gap.
        var (events, hasGap) = await watch.UntilAsync("k=second");
        string[] whole = ["k Lease was first", "k=second"];
        if (!hasGap) events.ShouldBe(whole);
        else string.Join(", ", events).ShouldBeOneOf(string.Join(", ", whole), "k Unknown was first, k=second", "k=second was first");
    }

    private static Task<KvClient> ConnectAsync(KvdCluster cluster, bool isForwarded = false) => KvClient.ConnectAsync(
        new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(node => node.Endpoint)], CoordinatorOnly = isForwarded, Timeout = s_patience });

    private static ReadOnlyMemory<byte> Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    /// <summary>The events of a watch as text, without the prefix.</summary>
    private sealed class Events(IAsyncEnumerable<WatchUpdate> watch, string prefix) : IAsyncDisposable
    {
        private readonly IAsyncEnumerator<WatchUpdate> _updates = watch.GetAsyncEnumerator();

        public IEnumerable<string> Records => _updates.Current.Records.Keys.Select(key => Text(key)[prefix.Length..]);

        public async Task<List<string>> NextAsync(int count)
        {
            var events = new List<string>();
            while (events.Count < count && await _updates.MoveNextAsync().AsTask().WaitAsync(s_patience))
            {
                events.AddRange(_updates.Current.Events.Select(change => Text(change.Key)[prefix.Length..]
                    + (change.Record is { } record ? $"={Text(record.Value)}" : $" {change.Cause}")
                    + (change.Previous is { } previous ? $" was {Text(previous.Value)}" : "")));
            }

            return events;
        }

        /// <summary>Reads up to the event that begins with a text.</summary>
        public async Task<(List<string> Events, bool HasGap)> UntilAsync(string last)
        {
            var (events, hasGap) = (new List<string>(), false);
            while (events.Count == 0 || !events[^1].StartsWith(last, StringComparison.Ordinal))
            {
                var next = await NextAsync(1);
                next.ShouldNotBeEmpty("the watch has ended");
                events.AddRange(next);
                hasGap |= _updates.Current.Events.Any(change => change.IsGap);
            }

            return (events, hasGap);
        }

        public ValueTask DisposeAsync() => _updates.DisposeAsync();
    }
}
