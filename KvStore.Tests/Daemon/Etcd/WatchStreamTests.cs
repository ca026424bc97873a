using System.Text;
using System.Threading.Channels;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Etcd;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Etcd;

internal sealed class WatchStreamTests
{
    [Test]
    public async Task New_watches_share_their_round_trips([Values] bool startsInPast)
    {
        var numbers = Enumerable.Range(0, 500).ToList();
        await using var call = new Call(numbers.Select(n => Create($"k{n}", startsInPast ? n + 1 : 0)));
        call.Start([.. numbers.Select(n => $"k{n}")]);
        await call.ExpectAsync([.. numbers.Select(n => $"{n} created at 500")]);
        if (startsInPast) await call.ExpectAsync([.. numbers.Select(n => $"{n} gets {n + 1}")]);
        call.Reads.ShouldBe(startsInPast ? 2 : 1);
    }

    [Test]
    public async Task A_watch_does_not_share_a_read_that_began_before_it()
    {
        var reply = new TaskCompletionSource();
        await using var call = new Call([Create("a")]) { Delay = reply.Task };
        call.Start("a");
        call.Reads.ShouldBe(1);
        call.Written.Add("a");
        call.Requests.Writer.TryWrite(Create("a"));
        reply.SetResult();
        await call.ExpectAsync("0 created at 1", "1 created at 2");
    }

    [Test]
    public async Task A_batch_keeps_the_order_and_each_watch_its_start_and_rights()
    {
        var cancel = new WatchRequest { CancelRequest = new() { WatchId = 0 } };
        WatchRequest[] requests =
            [Create("a", 2), Create("secret", 2), cancel, Create("a", 1), Create("z", 2), Create("a", 5)];
        await using var call = new Call(requests) { Compacted = 2 };
        call.Start("a", "a", "secret", "z", "a");
        await call.ExpectAsync(
            "0 created at 5", "-1 ends", "0 ends", "1 created at 5", "1 ends", "2 created at 5", "3 created at 5",
            "2 gets 4", "3 gets 5");
    }

    [Test]
    public async Task A_shared_page_that_fails_ends_only_the_watch_at_fault([Values] bool refusesRanges)
    {
        await using var call = new Call([Create("a", 1), Create("b", 2)]) { Oldest = 2, RefusesRanges = refusesRanges };
        call.Start("a", "b");
        await call.ExpectAsync("0 created at 2", "1 created at 2", "0 ends", "1 gets 2");
    }

    [Test]
    public async Task A_short_shared_page_takes_no_watch_back()
    {
        await using var call = new Call([Create("a", 1), Create("a", 3)]) { PageRevisions = 1 };
        call.Start("a", "a", "a");
        await call.ExpectAsync("0 created at 3", "1 created at 3", "0 gets 1", "0 gets 2", "1 gets 3", "0 gets 3");
    }

    [Test]
    public async Task Requests_are_read_ahead_within_a_limit_and_their_memory_is_released()
    {
        var reply = new TaskCompletionSource();
        await using var call = new Call(Enumerable.Repeat(Create("a"), 3_000)) { Delay = reply.Task };
        call.Start("a");
        call.Requests.Reader.Count.ShouldBeGreaterThan(1_900);
        reply.SetResult();
        await call.ExpectAsync([.. Enumerable.Range(0, 3_000).Select(n => $"{n} created at 1")]);
        call.Reserved.ShouldBe(3_000 * new Watch(0, EtcdClient.Watch("a"), null!).Bytes);
    }

    [Test]
    public async Task Requests_before_a_malformed_one_are_answered()
    {
        await using var call = new Call([Create("a"), Create("b")]);
        call.Requests.Writer.Complete(EtcdException.TooLarge);
        call.Start("a");
        await Should.ThrowAsync<EtcdException>(call.Running);
        await call.ExpectAsync("0 created at 1", "1 created at 1");
    }

    private static WatchRequest Create(string key, long from = 0) =>
        new() { CreateRequest = EtcdClient.Watch(key, from) };

    /// <summary>A client that has sent its first requests, and a primary that answers no poll of the hub.</summary>
    private sealed class Call(IEnumerable<WatchRequest> first) : IWatchCall, IAsyncDisposable
    {
        private readonly Channel<string> _responses = Channel.CreateUnbounded<string>();
        private readonly CancellationTokenSource _end = new(TimeSpan.FromMinutes(2));
        private long _reserved;

        public Channel<WatchRequest> Requests { get; } = ChannelOf(first);

        /// <summary>The key of each revision, from 1 on.</summary>
        public List<string> Written { get; } = [];

        public Task Delay { get; init; } = Task.CompletedTask;

        public long Compacted { get; init; }

        public long Oldest { get; init; }

        public int PageRevisions { get; init; } = 1_000;

        public bool RefusesRanges { get; init; }

        public int Reads { get; private set; }

        public long Reserved => Interlocked.Read(ref _reserved);

        public Task Running { get; private set; } = Task.CompletedTask;

        public bool EndsWithLastWatch => false;

        public bool IsHidden(HistoryChange change) => false;

        /// <summary>Runs the stream until it first waits.</summary>
        public void Start(params string[] written)
        {
            Written.AddRange(written);
            var hub = new WatchHub(_ => new TaskCompletionSource<HistoryReply>().Task, NullLogger.Instance);
            Running = new WatchStream(hub, this).RunAsync(_end);
        }

        public async Task ExpectAsync(params string[] responses)
        {
            foreach (var response in responses)
                (await _responses.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(2))).ShouldBe(response);
        }

        public bool MayRead(KeyRange keys) => !keys.Contains("{etcd}secret"u8);

        public bool TryReserve(long bytes) => Interlocked.Add(ref _reserved, bytes) > 0;

        public void Release(long bytes) => Interlocked.Add(ref _reserved, -bytes);

        public async ValueTask<WatchRequest?> ReadAsync(CancellationToken end) =>
            await Requests.Reader.WaitToReadAsync(end) ? await Requests.Reader.ReadAsync(end) : null;

        public ValueTask WriteAsync(WatchResponse response, long revision, ulong term)
        {
            var text = response.Canceled ? "ends"
                : response.Created ? $"created at {revision}"
                : $"gets {string.Join(' ', response.Events.Select(change => change.Kv.ModRevision))}";
            return _responses.Writer.WriteAsync($"{response.WatchId} {text}");
        }

        public ValueTask FlushAsync() => default;

        public async Task<HistoryReply> HistoryAsync(HistoryRequest request, Action<int>? reserved)
        {
            Reads++;
            var state = new HistoryReply(Written.Count, Compacted, 1) { Next = Written.Count + 1 };
            await Delay;
            if (request.Revision == 0) return state;
            if (RefusesRanges && !request.Keys.IsKey) throw EtcdException.TooManyRequests;
            if (request.Revision < Oldest) return state with { Next = request.Revision, Oldest = Oldest };
            var rows = Written.Select(ChangeOf).Skip((int)request.Revision - 1).Take(PageRevisions).ToList();
            var changes = rows.FindAll(change => request.Keys.Contains(change.Key));
            return state with { Next = request.Revision + rows.Count, Changes = [.. changes] };
        }

        public async ValueTask DisposeAsync()
        {
            await _end.CancelAsync();
            await Running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _end.Dispose();
        }

        private static HistoryChange ChangeOf(string key, int at) =>
            new(Encoding.UTF8.GetBytes("{etcd}" + key), new HistoryRecord(default, 1, at + 1, 1, 0, []), null);

        private static Channel<WatchRequest> ChannelOf(IEnumerable<WatchRequest> requests)
        {
            var channel = Channel.CreateUnbounded<WatchRequest>();
            foreach (var request in requests) channel.Writer.TryWrite(request);
            return channel;
        }
    }
}
