using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Threading.Channels;
using KvStore.Protocol.Client;
using KvStore.Protocol.Hosting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Hosting;

/// <summary>What an application's unit test does with a fake of the interface. It uses only the public API.</summary>
internal sealed class FakeClientTests
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    [Test]
    public async Task The_methods_for_strings_work_through_a_fake()
    {
        var read = new ReadResult { Found = true, Value = "7"u8.ToArray() };
        var written = new WriteResult { Outcome = Outcome.Applied, Sum = 6 };
        var update = WatchUpdate.Of(new ScanRecord("k"u8.ToArray(), "7"u8.ToArray(), default, null));
        var kv = Fake.Of(method => method switch
        {
            nameof(IKvClient.GetAsync) => new ValueTask<ReadResult>(read),
            nameof(IKvClient.BatchAsync) => new ValueTask<WriteResult[]>([written]),
            nameof(IKvClient.WatchAsync) => new[] { update }.ToAsyncEnumerable(),
            nameof(IKvClient.GrantAsync) => Task.FromResult(new KvLease("k")),
            _ => throw new KvException(KvError.ConditionFailed, "taken", Outcome.NotApplied),
        });

        (await kv.UpdateAsync("k", text => $"{text}!")).ShouldBe("7!");
        (await kv.AddWithinAsync("k", -1, min: 0)).ShouldBe(6);
        (await kv.TryAddAsync("k", "v")).ShouldBeFalse();
        var first = await kv.WatchAsync("k").SingleAsync();
        (first.Find("k")?.ValueText, $"{first.Events.Single()}").ShouldBe(("7", "put k = 7"));
        var lease = await kv.GrantAsync("k", s_patience);
        await lease.DisposeAsync();
        lease.Lost.IsCancellationRequested.ShouldBeTrue();
    }

    [Test]
    public async Task A_leader_stops_at_a_lost_lock_or_a_failed_request_and_leads_again([Values] bool isLost)
    {
        using var lost = new CancellationTokenSource();
        KvLock[] locks = [new("k", fence: 1, lost.Token), new("k", fence: 2)];
        using var leader = new Leader(locks);
        await leader.StartAsync(default);
        var first = await leader.NextTermAsync();

        if (isLost) await lost.CancelAsync();
        else first.End.SetException(new KvException(KvError.NoQuorum, "an outage"));

        (await leader.NextTermAsync()).Fence.ShouldBe(2UL);
        locks.Select(held => held.Lost.IsCancellationRequested).ShouldBe([true, false]);
        await leader.StopAsync(default).WaitAsync(s_patience);
        leader.ExecuteTask!.IsCompletedSuccessfully.ShouldBeTrue();
        locks[1].LostReason.ShouldNotBeNull();
    }

    [Test]
    public async Task After_a_lost_lock_any_exception_is_logged_and_the_leader_leads_again()
    {
        using var lost = new CancellationTokenSource();
        var log = new CollectedLog();
        using var leader = new Leader([new("k", fence: 1, lost.Token), new("k", fence: 2)], log);
        leader.HasOwnException = true;
        await leader.StartAsync(default);
        await leader.NextTermAsync();
        await lost.CancelAsync();
        (await leader.NextTermAsync()).Fence.ShouldBe(2UL);
        log.Messages.ShouldContain(line => line.Contains("has stopped leading", StringComparison.Ordinal));
    }

    [Test]
    public async Task A_mock_that_is_not_set_up_is_told_which_method_is_missing()
    {
        var kv = Fake.Of(method => method switch
        {
            nameof(IKvClient.BatchAsync) => default(ValueTask<WriteResult[]>),
            nameof(IKvClient.GetManyAsync) => default(ValueTask<ReadResult[]>),
            nameof(IKvClient.ScanPageAsync) => default(ValueTask<ScanPage>),
            _ => null!,
        });
        using var leader = new Leader([null!]);
        await NamesAsync("BatchAsync", async () => await kv.AddWithinAsync("k", 1));
        await NamesAsync("GetManyAsync", async () => await kv.GetManyAsync(["k"]));
        await NamesAsync("ScanPageAsync", async () => await kv.ScanRecordsAsync("k").ToListAsync());
        await NamesAsync("WatchAsync", async () => await kv.WatchAsync("k").ToListAsync());
        await NamesAsync("GrantAsync", async () => await kv.GrantAsync("k", s_patience));
        await NamesAsync("LockAsync", async () => await kv.LockAsync("k"));
        await NamesAsync("LockAsync", async () => await Task.WhenAll(leader.StartAsync(default), leader.ExecuteTask!));

        static async Task NamesAsync(string method, Func<Task> call) =>
            (await Should.ThrowAsync<InvalidOperationException>(call)).Message.ShouldStartWith($"IKvClient.{method} ");
    }

    [Test]
    public async Task Work_that_ends_releases_the_lock_and_ends_the_service([Values] bool throws)
    {
        var held = new KvLock("k");
        using var leader = new Leader([held]);
        await leader.StartAsync(default);
        var term = await leader.NextTermAsync();

        if (throws) term.End.SetException(new IOException());
        else term.End.SetResult();

        await Task.WhenAny(leader.ExecuteTask!).WaitAsync(s_patience);
        (leader.ExecuteTask!.IsFaulted, held.Remaining).ShouldBe((throws, TimeSpan.Zero));
    }

    private sealed record Term(ulong Fence, TaskCompletionSource End);

    private sealed class Leader(KvLock[] locks, ILogger? log = null)
        : KvdLeaderService(Granting(new(locks)), "k", log ?? NullLogger.Instance)
    {
        private readonly Channel<Term> _terms = Channel.CreateUnbounded<Term>();

        /// <summary>Whether the work reports a cancellation as the gRPC client does.</summary>
        public bool HasOwnException { get; set; }

        public Task<Term> NextTermAsync() => _terms.Reader.ReadAsync().AsTask().WaitAsync(s_patience);

        protected override Task LeadAsync(KvLock held, CancellationToken cancellation)
        {
            var term = new Term(held.Fence, new TaskCompletionSource());
            _terms.Writer.TryWrite(term);
            if (!HasOwnException) return term.End.Task.WaitAsync(cancellation);
            cancellation.Register(() => term.End.SetException(new IOException("the call was cancelled")));
            return term.End.Task;
        }

        private static IKvClient Granting(Queue<KvLock> locks) => Fake.Of(_ => Task.FromResult(locks.Dequeue()));
    }

    /// <summary>Stands for a mocking library. It answers each call by the name of its method.</summary>
    [SuppressMessage("Performance", "CA1852", Justification = "The proxy derives from it.")]
    internal class Fake : DispatchProxy
    {
        private Func<string, object> _answer = null!;

        public static IKvClient Of(Func<string, object> answer)
        {
            var proxy = Create<IKvClient, Fake>();
            ((Fake)proxy)._answer = answer;
            return proxy;
        }

        protected override object Invoke(MethodInfo? targetMethod, object?[]? args) => _answer(targetMethod!.Name);
    }
}
