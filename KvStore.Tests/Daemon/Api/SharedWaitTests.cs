using System.Net;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Api;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Listeners;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Api;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;
using Authorization = KvStore.Daemon.Listeners.Authorization;

namespace KvStore.Tests.Daemon.Api;

/// <summary>Waits that share their reads, in front of a node with one page that the test changes.</summary>
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class SharedWaitTests : IDisposable
{
    private const string List = "GET /v1/keys?prefix=%7Ba%7D/&timeout=1m";
    private const string Delta = "Kvd-Delta: true";

    private static readonly ulong s_host = ClientAddress.Of(new IPEndPoint(IPAddress.Loopback, 0)).Host;

    private readonly StubHost _host = new StubHost().Secure(Token("one"), Token("two"));
    private readonly Stack<IDisposable> _owned = [];
    private readonly SortedDictionary<string, ScanRecord> _records = new(StringComparer.Ordinal);
    private readonly List<(ChangesRequest Poll, RequestContext Context)> _held = [];
    private readonly List<Identity> _scans = [];
    private readonly ConnectionLimits _limits;
    private readonly ApiContext _node;
    private readonly ApiClient _one;
    private readonly ApiClient _two;
    private ulong _index;
    private ErrorReply? _failure;

    public SharedWaitTests()
    {
        var (clock, log, scheduler) = (new SystemClock(), NullLogger.Instance, new ThreadPoolScheduler(e => throw e));
        var (loops, address) = (Own(new EventLoops(2, e => throw e)), new IPEndPoint(IPAddress.Loopback, KvdBinary.FreePort()));
        (_limits, _node) = (Own(new ConnectionLimits(_host, 100, clock, log)), Own(new ApiContext("n1", _host, clock, scheduler)));
        var anonymous = new AnonymousAccess(_host, HostCheck.Default, mayBeOpen: false);
        var handler = new ApiHandler(_node, new ApiAccess(_host, log), anonymous, null, new HashSet<string>(), log);
        var service = new HttpService(ApiConnection.Limit, accepted => new ApiConnection(accepted), handler.RespondAsync);
        Own(new HttpAcceptor(address, service, () => throw new NotSupportedException(), _limits, scheduler, loops, log));
        _one = Own(new ApiClient($"http://{address}", SecretOf("one")));
        _two = Own(new ApiClient($"http://{address}", SecretOf("two")));
        _host.Serve = Serve;
        Change(("1", "v"), ("2", "v"), ("3", "v"));
    }

    public void Dispose()
    {
        while (_owned.TryPop(out var owned)) owned.Dispose();
    }

    [Test]
    public async Task Many_waits_have_one_watch_and_one_read_and_those_that_ask_get_a_delta()
    {
        var tag = (await _one.SendAsync(List)).ETag;
        var whole = await ParkAsync(_one, tag);
        var deltas = new List<Task<ApiReply>>();
        for (var i = 0; i < 20; i++) deltas.Add(await ParkAsync(_two, $"W/{tag}", Delta));
        (_held.Count, SharedScans()).ShouldBe((1, 2));

        Change(("0", "new"), ("2", null));

        (await whole).Expect(200).Keys.ShouldBe(["{a}/0", "{a}/1", "{a}/3"]);
        (await whole).Headers.ShouldNotContainKey("Kvd-Delta-Of");
        foreach (var delta in await Task.WhenAll(deltas))
        {
            (delta.ETag, delta.Headers["Kvd-Delta-Of"]).ShouldBe(((await whole).ETag, tag.Trim('"')));
            delta.Headers["Content-Type"].ShouldBe("application/x-ndjson; delta=true");
            delta.Keys.ShouldBe(["{a}/0", "{a}/2"]);
            delta.Lines.Select(line => $"{line.GetProperty("schema")}").ShouldBe(["kvd.scan/1", "kvd.deleted/1"]);
        }

        SharedScans().ShouldBe(3);
        _host.Activity.RequestsOf("two").ShouldBe(20);
        (await WaitAsync(_one, "unknown", Delta)).Keys.Length.ShouldBe(3);
    }

    [Test]
    public async Task A_token_that_loses_its_right_gets_nothing_more_and_the_others_notice_nothing([Values] bool isRevoked)
    {
        var tag = (await _one.SendAsync(List)).ETag;
        using var first = await _one.BeginAsync(Request("one", tag));
        await AwaitParkedAsync(1);
        var other = await ParkAsync(_two, tag);

        _host.Secure(isRevoked ? [Token("two")] : [Token("one") with { Prefixes = ["b/"u8.ToArray()] }, Token("two")]);
        Change(("1", "secret"));

        (await ApiClient.ReadToEndAsync(first)).ShouldNotContain("secret");
        (await other).Expect(200).Text.ShouldContain("secret");
        using var again = await _one.BeginAsync(Request("one", tag));
        (await ApiClient.ReadToEndAsync(again)).ShouldStartWith(isRevoked ? "HTTP/1.1 401" : "HTTP/1.1 403");
    }

    [Test]
    public async Task A_client_that_reads_nothing_delays_no_other()
    {
        var tag = (await _one.SendAsync(List)).ETag;
        using var slow = await _one.BeginAsync(Request("one", tag));
        await AwaitParkedAsync(1);

        foreach (var value in (string[])[new('x', 12 << 20), "small"])
        {
            var waiting = WaitAsync(_two, tag);
            Change(("3", value));
            (await waiting).Expect(200).Body.Length.ShouldBeGreaterThan(value.Length);
            tag = (await waiting).ETag;
        }

        _limits.Count.ShouldBeGreaterThanOrEqualTo(3, "the slow client is still connected");
    }

    [Test]
    public async Task A_failed_read_fails_all_its_waits_and_no_later_one()
    {
        var tag = (await _one.SendAsync(List)).ETag;
        Task<ApiReply>[] waits = [await ParkAsync(_one, tag), await ParkAsync(_two, tag)];

        _failure = ErrorReply.Refusal(KvError.NoQuorum, "outage", isWrite: false);
        Change(("1", "w"));

        foreach (var wait in waits) (await wait).Expect(503)["message"].ShouldBe("outage");
        _failure = null;
        (await WaitAsync(_one, tag)).Expect(200);
    }

    [Test]
    public async Task A_shared_read_without_memory_is_refused()
    {
        var waiting = await ParkAsync(_one, (await _one.SendAsync(List)).ETag);
        var others = Enumerable.Range(0, 8).Select(_ => Own(new ClientMemory.Account(_limits.Memory, s_host))).ToList();
        foreach (var other in others) other.TryKeep(other.CapacityBytes).ShouldBeTrue();

        Change(("1", new string('x', 1 << 20)));

        (await waiting).Expect(429)["error"].ShouldBe("overloaded");
    }

    [Test]
    public async Task Without_memory_for_old_readings_a_wait_gets_the_whole_page_and_its_watch_ends()
    {
        var retained = _limits.Memory.Retained;
        retained.TryTake(s_host, retained.CapacityOf(s_host)).ShouldBeTrue();
        var waiting = await ParkAsync(_one, (await _one.SendAsync(List)).ETag, Delta);

        Change(("1", "w"));

        (await waiting).Expect(200).Keys.Length.ShouldBe(3);
        await Eventually.HoldsAsync(() => _held.Count == 0, Eventually.Promptly);
    }

    [Test]
    [Slow]
    public async Task The_watch_and_its_memory_end_after_the_last_client_has_left()
    {
        using (await _one.BeginAsync(Request("one", (await _one.SendAsync(List)).ETag))) await AwaitParkedAsync(1);
        _limits.Memory.Retained.Taken.ShouldBePositive();

        await Eventually.HoldsAsync(() => _held.Count == 0 && _limits.Memory.Retained.Taken == 0);
    }

    private static byte[] BytesOf(string token) => Encoding.ASCII.GetBytes(token.PadRight(AccessToken.SecretBytes));

    private static string SecretOf(string token) => Convert.ToHexString(BytesOf(token));

    private static AccessToken Token(string name) => new(name, AccessRole.Read) { Hash = AccessToken.HashOf(BytesOf(name)) };

    private static string Request(string token, string tag) => $"{List}&wait=5m HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
        + $"Authorization: Bearer {SecretOf(token)}\r\nIf-None-Match: {tag}\r\n\r\n";

    private static Task<ApiReply> WaitAsync(ApiClient client, string tag, params string[] headers) =>
        client.SendAsync($"{List}&wait=5m", null, [$"If-None-Match: {tag}", .. headers]);

    private async Task<Task<ApiReply>> ParkAsync(ApiClient client, string tag, params string[] headers)
    {
        var before = _node.SharedReads.Waits;
        var waiting = WaitAsync(client, tag, headers);
        await AwaitParkedAsync(before + 1);
        return waiting;
    }

    /// <summary>One read comes before the watch, and one after its start.</summary>
    private Task AwaitParkedAsync(int waits) =>
        Eventually.HoldsAsync(() => _node.SharedReads.Waits == waits && _held.Count > 0 && SharedScans() >= 2);

    private int SharedScans()
    {
        lock (_records) return _scans.Count(identity => identity == Identity.Listener);
    }

    private void Change(params (string Name, string? Value)[] changes)
    {
        lock (_records)
        {
            var revision = new WireRevision(1, ++_index, 1, 1);
            foreach (var (name, value) in changes)
            {
                if (value is null) _records.Remove(name);
                else _records[name] = new(Encoding.UTF8.GetBytes($"{{a}}/{name}"), Encoding.UTF8.GetBytes(value), revision, null);
            }

            foreach (var (poll, context) in _held) Signal(poll, context);
            _held.Clear();
        }
    }

    private void Serve(FrameType type, byte[] body, RequestContext context)
    {
        lock (_records)
        {
            if (Authorization.FaultOf(context.Principal, type, body) is { } fault)
                context.Reply(ErrorReply.Refusal(fault.Code, fault.Message, isWrite: false));
            else if (type == FrameType.Changes) Poll(ChangesRequest.Decode(body), context);
            else if (_failure is { } failure) context.Reply(failure);
            else Scan(context);
        }
    }

    private void Scan(RequestContext context)
    {
        _scans.Add(context.Principal!.Identity);
        var page = new ScanPage { Records = [.. _records.Values], Achieved = ReadConsistency.Quorum };
        context.Reply(FrameType.ScanReply, output => ScanReply.Encode(output, page));
    }

    private void Poll(ChangesRequest poll, RequestContext context)
    {
        _held.RemoveAll(held => held.Poll.Watcher == poll.Watcher);
        if (poll.Positions is not [var position]) return;
        if (position.Index == _index) _held.Add((poll, context));
        else Signal(poll, context);
    }

    private void Signal(ChangesRequest poll, RequestContext context)
    {
        var news = new PartitionChanges { Position = poll.Positions[0] with { Feed = 1, Index = _index }, BeginsListing = true };
        context.Reply(FrameType.ChangesReply, new ChangesReply { Node = 1, TimeMs = 1, Partitions = [news] }.Encode);
    }

    private T Own<T>(T disposable)
        where T : IDisposable
    {
        _owned.Push(disposable);
        return disposable;
    }
}
