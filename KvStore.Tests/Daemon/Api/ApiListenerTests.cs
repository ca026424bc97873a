using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Api;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Daemon.Listeners;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Api;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Api;

/// <summary>The limits of the API listener, in front of a node that the test plays.</summary>
[TestFixture]
internal sealed class ApiListenerTests
{
    private const int Slots = 40;

    private static readonly byte[] s_secret = [.. Enumerable.Repeat((byte)7, AccessToken.SecretBytes)];
    private static readonly string s_head = $"HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {Convert.ToHexString(s_secret)}\r\n";

    private static readonly ReadResult s_absent = new() { Found = false, Achieved = ReadConsistency.Quorum };

    private static readonly WriteResult s_applied = new()
    {
        Outcome = Outcome.Applied,
        Revision = Samples.Revision,
        Requested = WriteMode.Strong,
        Achieved = WriteMode.Strong,
    };

    private readonly Stack<IDisposable> _owned = [];
    private readonly SkippingClock _clock = new();
    private StubHost _host = null!;
    private ConnectionLimits _limits = null!;
    private ApiAccess _access = null!;
    private ApiClient _api = null!;
    private EventLoops _loops = null!;

    [SetUp]
    public void Start()
    {
        var (clock, log, scheduler, port) = (_clock, NullLogger.Instance, new ThreadPoolScheduler(Fail), KvdBinary.FreePort());
        _host = new StubHost().Secure(new AccessToken("shop", AccessRole.Write) { Hash = AccessToken.HashOf(s_secret) });
        (_loops, _limits) = (Own(new EventLoops(1, Fail)), Own(new ConnectionLimits(_host, Slots, clock, log)));
        _access = new ApiAccess(_host, log);
        var pages = new HttpPages(new Dictionary<string, Func<HttpResponse>>(), log);
        var anonymous = new AnonymousAccess(_host, HostCheck.Default, mayBeOpen: false);
        var handler = new ApiHandler(Own(new ApiContext("n1", _host, clock, scheduler)), _access, anonymous, pages, new HashSet<string>(), log);
        var service = new HttpService(ApiConnection.Limit, accepted => new ApiConnection(accepted), handler.RespondAsync);
        Own(new HttpAcceptor(new IPEndPoint(IPAddress.Loopback, port), service, () => throw new NotSupportedException(), _limits, scheduler, _loops, log));
        _api = new ApiClient($"http://127.0.0.1:{port}", Convert.ToHexString(s_secret));

        static void Fail(Exception cause) => Environment.FailFast(cause.ToString());
    }

    [TearDown]
    public void Stop()
    {
        _api.Dispose();
        while (_owned.TryPop(out var owned)) owned.Dispose();
    }

    [TestCase(false, false, 401)]
    [TestCase(true, false, 503)]
    [TestCase(false, true, 503)]
    public async Task A_token_is_called_invalid_only_if_the_node_has_all_tokens(bool hasNone, bool mayBeStale, int status)
    {
        (_host.AwaitsTokens, _host.MayHaveStaleTokens) = (hasNone, mayBeStale);
        var unknown = $"Authorization: Bearer {Convert.ToHexString(new byte[AccessToken.SecretBytes])}";

        (await StatusOfAsync($"HTTP/1.1\r\nHost: x\r\n{unknown}\r\n")).ShouldBe($"HTTP/1.1 {status}");
        (await StatusOfAsync("HTTP/1.1\r\nHost: x\r\n")).ShouldBe("HTTP/1.1 401");
        (await StatusOfAsync(s_head)).ShouldBe("HTTP/1.1 200");

        async Task<string> StatusOfAsync(string head) =>
            await StatusLineAsync(Own(await _api.BeginAsync($"GET /v1/whoami {head}\r\n")));
    }

    [Test]
    public async Task A_client_beyond_the_connection_limit_gets_429_until_a_slot_is_free()
    {
        var others = new List<Socket>();
        for (var i = 0; i < Slots; i++)
        {
            others.Add(Own(await _api.BeginAsync($"GET /v1/whoami {s_head}\r\n")));
            (await StatusLineAsync(others[i])).ShouldBe("HTTP/1.1 200");
        }

        (await _api.SendAsync("GET /v1/whoami")).Expect(429)["message"].ShouldContain("network.max_connections");
        others[0].Dispose();
        await Eventually.HoldsAsync(async () => (await _api.SendAsync("GET /v1/whoami")).Status == 200);
    }

    [Test]
    [Slow]
    public async Task Large_bodies_beyond_the_memory_get_429_small_ones_pass_and_a_close_frees_it()
    {
        var (uploads, statuses) = (new List<Socket>(), new List<string>());
        for (var i = 0; i < 20; i++)
        {
            uploads.Add(Own(await BeginUploadAsync()));
            statuses.Add(await StatusLineAsync(uploads[i]));
        }

        statuses.ShouldBe([.. Enumerable.Repeat("HTTP/1.1 100", 16), .. Enumerable.Repeat("HTTP/1.1 429", 4)]);
        var small = _api.SendAsync("PUT /v1/keys/k", "v");
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty, Eventually.Promptly);
        _host.Requests.Single().Context.Reply(ErrorReply.Refusal(KvError.DiskFull, "full", isWrite: true));
        (await small).Expect(507);
        uploads.ForEach(upload => upload.Dispose());
        await Eventually.HoldsAsync(() => _limits.Count == 1, Eventually.Promptly);
        (await StatusLineAsync(Own(await BeginUploadAsync()))).ShouldBe("HTTP/1.1 100");

        Task<Socket> BeginUploadAsync() => _api.BeginAsync($"PUT /v1/keys/k {s_head}Expect: 100-continue\r\nContent-Length: {Limits.ValueBytes}\r\n\r\n");
    }

    [TestCase(ApiAdmission.MinWrites, 5, "PUT /v1/keys/k", 429)]
    [TestCase(ApiAdmission.MinWrites, 1, "PUT /v1/keys/k", 507)]
    [TestCase(ApiAdmission.MinWrites, 5, "DELETE /v1/leases/k?lease=0000000000000007", 507)]
    [TestCase(ApiAdmission.MinWrites - 1, 5, "PUT /v1/keys/k", 507)]
    public async Task A_write_in_a_standing_pipeline_is_refused_if_the_node_is_busy(int others, int seconds, string request, int status)
    {
        var put = $"PUT /v1/keys/k {s_head}Content-Length: 0\r\n\r\n";
        for (var i = 0; i < others; i++) Own(await _api.BeginAsync(put));
        await Eventually.HoldsAsync(() => _host.Requests.Count == others);
        _host.Requests.Clear();
        var responses = ApiClient.ReadToEndAsync(Own(await _api.BeginAsync($"{put}{request} {s_head}Content-Length: 0\r\nConnection: close\r\n\r\n")));
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);

        _clock.Advance(seconds * 1_000_000_000L);
        await Eventually.HoldsAsync(() =>
        {
            if (_host.Requests.TryDequeue(out var write)) write.Context.Reply(ErrorReply.Refusal(KvError.DiskFull, "full", isWrite: true));
            return responses.IsCompleted;
        });

        (await responses).Split("HTTP/1.1 ")[1..].Select(response => response[..3]).ShouldBe(["507", $"{status}"]);
        _host.Notes.Contains(OverloadCause.ConnectionBacklog.Name).ShouldBe(status == 429);
    }

    [TestCase("")]
    [TestCase("PUT /v1/ke")]
    [TestCase("GET /v1/keys/k HEAD\r\n")]
    public async Task The_refusals_of_a_pipeline_do_not_wait_for_what_follows_them(string next)
    {
        var put = $"PUT /v1/keys/k {s_head}Content-Length: 0\r\n\r\n";
        for (var i = 0; i < ApiAdmission.MinWrites; i++) Own(await _api.BeginAsync(put));
        await Eventually.HoldsAsync(() => _host.Requests.Count == ApiAdmission.MinWrites);
        _host.Requests.Clear();
        var socket = Own(await _api.BeginAsync(put + put + put + next.Replace("HEAD", s_head)));
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);

        _clock.Advance(5_000_000_000);
        _host.Requests.Single().Context.Reply(ErrorReply.Refusal(KvError.DiskFull, "full", isWrite: true));

        var buffer = new byte[8_192];
        await Eventually.HoldsAsync(() =>
            socket.Available > 0 && buffer.AsSpan(0, socket.Receive(buffer, SocketFlags.Peek)).Count("HTTP/1.1 429"u8) == 2);
    }

    [Test]
    public async Task A_write_beyond_the_window_waits_until_its_time_is_up()
    {
        var value = new string('v', 9 << 20);
        Task[] large = [_api.SendAsync("PUT /v1/keys/a", value), _api.SendAsync("PUT /v1/keys/b", value)];
        await Eventually.HoldsAsync(() => _host.Requests.Count == 2);

        (await _api.SendAsync("PUT /v1/keys/c?timeout=100ms", "v")).Expect(429)["outcome"].ShouldBe("not_applied");

        _host.Notes.ShouldBe([OverloadCause.ConcurrentWrites.Name]);
        foreach (var write in _host.Requests) write.Context.Reply(ErrorReply.Refusal(KvError.DiskFull, "full", isWrite: true));
        await Task.WhenAll(large);
    }

    [Test]
    public async Task The_wait_for_the_window_is_part_of_the_timeout()
    {
        const long second = 1_000_000_000;
        var value = new string('v', 9 << 20);
        Task[] large = [_api.SendAsync("PUT /v1/keys/a", value), _api.SendAsync("PUT /v1/keys/b", value)];
        await Eventually.HoldsAsync(() => _host.Requests.Count == 2);

        // Only the tick of a queue asks for the base time. This one is too long for an overload.
        var isQueued = false;
        _host.MeasureBaseWrite = () =>
        {
            Volatile.Write(ref isQueued, true);
            return 60 * second;
        };
        var waiting = _api.SendAsync("PUT /v1/keys/c?timeout=60s", "v");
        await Eventually.HoldsAsync(() => Volatile.Read(ref isQueued));
        _clock.Advance(10 * second);
        var refusal = ErrorReply.Refusal(KvError.DiskFull, "full", isWrite: true);
        foreach (var write in _host.Requests) write.Context.Reply(refusal);
        await Eventually.HoldsAsync(() => _host.Requests.Count == 3);

        (_host.Requests.Last().Context.DeadlineNs - _clock.BootTimeNs).ShouldBeInRange(0, 50 * second);
        _host.Requests.Last().Context.Reply(refusal);
        await Task.WhenAll([.. large, waiting]);
    }

    [Test]
    public async Task A_refusal_of_the_node_is_not_counted_again()
    {
        var put = _api.SendAsync("PUT /v1/keys/k", "v");
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
        _host.Requests.Single().Context.Reply(ErrorReply.Refusal(KvError.Overloaded, "queued", isWrite: true));
        (await put).Expect(429);
        _host.Notes.ShouldBeEmpty();
    }

    [Test]
    public async Task A_write_whose_answer_cannot_be_read_has_an_unknown_outcome()
    {
        var put = _api.SendAsync("PUT /v1/keys/k", "v");
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
        _host.Requests.Single().Context.Reply(FrameType.WriteReply, []);
        (await put).Expect(504)["advice"].ShouldContain("read the key");
    }

    [Test]
    public async Task A_wait_for_a_contended_lock_makes_no_attempt_while_it_is_held()
    {
        const string wait = "POST /v1/locks/k?wait=1ms";
        (await PlayLockAsync(_api.SendAsync(wait), 412)).Attempts.ShouldBe(1);
        for (var i = 0; i < 5; i++) (await PlayLockAsync(_api.SendAsync(wait), 412)).Attempts.ShouldBe(0);
        (await PlayLockAsync(_api.SendAsync("POST /v1/locks/k"), 412)).Attempts.ShouldBe(1);
        (await _api.SendAsync("POST /v1/locks/k?wait=5m&ttl=1ms")).Expect(400);
        (await PlayLockAsync(_api.SendAsync(wait), 200)).Attempts.ShouldBe(1);
    }

    [Test]
    public async Task A_place_belongs_to_a_token_and_a_waiter_or_else_to_the_connection_until_it_gets_the_lock()
    {
        const string named = "Kvd-Waiter: 18446744073709551615";
        var ofConnection = (await PollAsync()).Place;
        (await PollAsync()).Place.ShouldBe(ofConnection);
        var ofWaiter = (await PollAsync(named)).Place;
        ofWaiter.ShouldNotBe(ofConnection);
        (await PollAsync("Kvd-Waiter: 0")).Place.ShouldNotBe(ofWaiter);
        await PlayLockAsync(_api.SendAsync("POST /v1/locks/k"), 200);
        (await PollAsync()).Place.ShouldNotBe(ofConnection);
        ChangesRequest[] polls =
            [await PollAsync(named), await PollAsync(named, "Connection: close"), await PollAsync(named)];
        polls.ShouldAllBe(poll => poll.Place == ofWaiter);
        polls.ShouldContain(poll => poll.Watcher != polls[0].Watcher);
        (await _api.SendAsync("POST /v1/locks/k", null, "Kvd-Waiter: -1", "Connection: close")).Expect(400);

        _host.Secure(new AccessToken("other", AccessRole.Write) { Hash = AccessToken.HashOf(s_secret) });
        (await PollAsync(named, "Connection: close")).Place.ShouldNotBe(ofWaiter);

        // The node refuses the attempt of a reader, who therefore must not queue first.
        _host.Secure(new AccessToken("reader", AccessRole.Read) { Hash = AccessToken.HashOf(s_secret) });
        await PlayLockAsync(_api.SendAsync("POST /v1/locks/k"), 412);
        (await PlayLockAsync(_api.SendAsync("POST /v1/locks/k?wait=1ms"), 412)).Attempts.ShouldBe(1);

        async Task<ChangesRequest> PollAsync(params string[] headers) =>
            (await PlayLockAsync(_api.SendAsync("POST /v1/locks/k?wait=5m&timeout=1m", null, headers), 400)).Poll!;
    }

    [Test]
    [Slow]
    public async Task A_lock_that_is_granted_while_its_waiter_leaves_is_released()
    {
        await PlayLockAsync(_api.SendAsync("POST /v1/locks/k"), 412);
        using var waiter = await _api.BeginAsync($"POST /v1/locks/k?wait=2s {s_head}Content-Length: 0\r\n\r\n");
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
        var poll = _host.Requests.First().Context;
        (await NextAsync()).Context.Reply(FrameType.GetReply, output => GetReply.Encode(output, [s_absent]));
        var (grant, context) = await NextAsync();
        waiter.Close();
        await Eventually.HoldsAsync(() => !poll.Sink.IsOpen);
        context.Reply(FrameType.WriteReply, output => WriteReply.Encode(output, s_applied, 2));
        var (release, _) = await NextAsync();
        WriteRequestView.Decode(release).First.Kind.ShouldBe(WriteKind.Revoke);
        WriteRequestView.Decode(release).First.Lease.ShouldBe(WriteRequestView.Decode(grant).First.Lease);

        async Task<(byte[] Body, RequestContext Context)> NextAsync()
        {
            (FrameType Type, byte[] Body, RequestContext Context) next = default;
            await Eventually.HoldsAsync(() => _host.Requests.TryDequeue(out next) && next.Type != FrameType.Changes);
            return (next.Body!, next.Context);
        }
    }

    [Test]
    public async Task A_lock_with_an_unknown_outcome_is_revoked_until_the_log_has_decided()
    {
        var acquiring = _api.SendAsync("POST /v1/locks/k?ttl=5m");
        var granted = await RefuseNextAsync(ErrorReply.Refusal(KvError.DeadlineExceeded, "late", isWrite: true) with { Outcome = Outcome.Unknown });
        (await acquiring).Expect(504)["advice"].ShouldBe("repeat the request");
        (await RefuseNextAsync(ErrorReply.Refusal(KvError.NoQuorum, "outage", isWrite: true))).ShouldBe((WriteKind.Revoke, granted.Lease));
        (await RefuseNextAsync(ErrorReply.Refusal(KvError.LeaseGone, "gone", isWrite: true))).ShouldBe((WriteKind.Revoke, granted.Lease));

        async Task<(WriteKind Kind, ulong Lease)> RefuseNextAsync(ErrorReply error)
        {
            await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
            _host.Requests.TryDequeue(out var request);
            request.Context.Reply(error);
            return (WriteRequestView.Decode(request.Body).First.Kind, WriteRequestView.Decode(request.Body).First.Lease);
        }
    }

    [Test]
    public async Task A_wait_for_a_key_asks_for_no_value()
    {
        using var waiting = await _api.BeginAsync($"GET /v1/keys/k?wait=1m {s_head}If-None-Match: \"absent\"\r\n\r\n");
        await AnswerGetAsync(sizesOnly: true, new ReadResult { Found = false, Achieved = ReadConsistency.Quorum });
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
        _host.Requests.Single().Type.ShouldBe(FrameType.Changes);
        ChangesRequest.Decode(_host.Requests.Single().Body).KeysOnly.ShouldBeTrue();
    }

    [TestCase("", "application/octet-stream", "5000000")]
    [TestCase("?format=json", "application/json", null)]
    public async Task HEAD_asks_for_no_value(string query, string type, string? length)
    {
        var head = _api.SendAsync($"HEAD /v1/keys/k{query}");
        await AnswerGetAsync(sizesOnly: true, Record(1) with { OmittedBytes = 5_000_000 });
        var headers = (await head).Expect(200).Headers;
        (headers["ETag"], headers["Content-Type"], headers.GetValueOrDefault("Content-Length")).ShouldBe((TagOf(1), type, length));
    }

    [Test]
    public async Task A_get_that_ends_in_304_asks_for_no_value()
    {
        var get = _api.SendAsync("GET /v1/keys/k", null, $"If-None-Match: {TagOf(1)}");
        await AnswerGetAsync(sizesOnly: true, Record(1) with { OmittedBytes = 3 });
        (await get).Expect(304).ETag.ShouldBe(TagOf(1));
    }

    [TestCase(3UL, 200, "third")]
    [TestCase(1UL, 304, "")]
    public async Task The_read_of_the_value_decides_if_the_record_changes_after_that_of_its_size(ulong index, int status, string text)
    {
        var get = _api.SendAsync("GET /v1/keys/k?read=nearest", null, $"If-None-Match: {TagOf(1)}");
        await AnswerGetAsync(sizesOnly: true, Record(2) with { OmittedBytes = 3 });
        await AnswerGetAsync(sizesOnly: false, Record(index, "third"));
        var reply = (await get).Expect(status);
        (reply.ETag, reply.Text).ShouldBe((TagOf(index), text));
    }

    [TestCase("HEAD", "x", true)]
    [TestCase("GET", "absent", false)]
    public async Task One_read_is_enough_for_HEAD_and_for_a_key_that_was_absent(
        string method, string known, bool sizesOnly)
    {
        var get = _api.SendAsync($"{method} /v1/keys/k", null, $"If-None-Match: \"{known}\"");
        await AnswerGetAsync(sizesOnly, sizesOnly ? Record(1) with { OmittedBytes = 5 } : Record(1, "value"));
        (await get).Expect(200).Headers["Content-Length"].ShouldBe("5");
    }

    [TestCase('a', Limits.ValueBytes, 200)]
    [TestCase('\0', Limits.ValueBytes / 4, 200)]
    [TestCase('\0', Limits.ValueBytes, 413)]
    public async Task JSON_is_rendered_only_within_the_memory_of_a_connection(char letter, int bytes, int status)
    {
        var get = _api.SendAsync("GET /v1/keys/k?format=json");
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
        var found = new ReadResult { Found = true, Value = Encoding.ASCII.GetBytes(new string(letter, bytes)), Achieved = ReadConsistency.Local };
        _host.Requests.Single().Context.Reply(FrameType.GetReply, output => GetReply.Encode(output, [found]));
        (await get).Expect(status);
    }

    [Test]
    [Slow]
    public async Task A_connection_that_completes_no_request_is_closed()
    {
        using var slow = await _api.BeginAsync("GET /v1/keys/k HTTP/1.1\r\nHos");
        await ApiClient.ReadToEndAsync(slow);
        await Eventually.HoldsAsync(() => _limits.Count == 0, Eventually.Promptly);
    }

    [TestCase("127.0.0.1", false, true)]
    [TestCase("192.0.2.1", true, true)]
    [TestCase("192.0.2.1", false, false)]
    public async Task A_secret_in_plain_text_counts_only_from_loopback(string remote, bool isEncrypted, bool isAdmitted)
    {
        // The connection is real, and claims another address.
        using var listener = Binding.Open(new IPEndPoint(IPAddress.Loopback, 0), backlog: 1);
        using var client = await new ApiClient($"http://{listener.LocalEndPoint}").BeginAsync($"GET /v1/whoami {s_head}\r\n");
        LoopLink link = _loops.Serve(await listener.AcceptAsync());
        var http = new HttpConnection(link, (IPEndPoint)listener.LocalEndPoint!);
        using var connection = new ApiConnection(new AcceptedConnection(link, http, new IPEndPoint(IPAddress.Parse(remote), 1), isEncrypted, _limits));
        var verdict = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = new HttpServer(_ => { }, async exchange =>
        {
            var attempt = Task.Run(() => _access.Authenticate(exchange, connection).Token!.Name);
            await ((Task)attempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            verdict.SetResult(attempt.Exception?.InnerException!.Message ?? await attempt);
        });
        _ = server.ServeAsync(http);
        (await verdict.Task).ShouldBe(isAdmitted ? "shop" : "the token was sent without TLS");
    }

    private static async Task<string> StatusLineAsync(Socket socket)
    {
        var buffer = new byte[4096];
        await socket.ReceiveAsync(buffer).WaitAsync(TimeSpan.FromSeconds(20));
        return Encoding.ASCII.GetString(buffer, 0, "HTTP/1.1 200".Length);
    }

    private static ReadResult Record(ulong index, string value = "") => new()
    {
        Found = true,
        Revision = Samples.Revision with { Index = index },
        Value = Encoding.UTF8.GetBytes(value),
        Achieved = ReadConsistency.Local,
    };

    private static string TagOf(ulong index) => $"\"{Record(index).Revision}\"";

    private async Task<RequestContext> NextGetAsync(bool sizesOnly)
    {
        await Eventually.HoldsAsync(() => !_host.Requests.IsEmpty);
        _host.Requests.TryDequeue(out var request);
        GetRequestView.Decode(request.Body).SizesOnly.ShouldBe(sizesOnly);
        return request.Context;
    }

    private async Task AnswerGetAsync(bool sizesOnly, ReadResult result) =>
        (await NextGetAsync(sizesOnly)).Reply(FrameType.GetReply, output => GetReply.Encode(output, [result]));

    /// <summary>Plays the node for an acquisition. For 200 the lock is free, and for 400 polls are refused.</summary>
    private async Task<(int Attempts, ChangesRequest? Poll)> PlayLockAsync(Task<ApiReply> acquiring, int status)
    {
        var (attempts, poll) = (0, default(ChangesRequest));
        var record = status == 200 ? s_absent : Record(1) with { Lease = 1 };
        while (!acquiring.IsCompleted)
        {
            await Eventually.HoldsAsync(() => acquiring.IsCompleted || !_host.Requests.IsEmpty);
            while (_host.Requests.TryDequeue(out var request)) Answer(request.Type, request.Body, request.Context);
        }

        (await acquiring).Expect(status);
        return (attempts, poll);

        void Answer(FrameType type, byte[] body, RequestContext context)
        {
            switch (type)
            {
                case FrameType.Changes:
                    poll = ChangesRequest.Decode(body);
                    if (status == 400) context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, "no", isWrite: false));
                    break;
                case FrameType.Get:
                    context.Reply(FrameType.GetReply, output => GetReply.Encode(output, [record]));
                    break;
                default:
                    attempts++;
                    if (record.Found) context.Reply(ErrorReply.Refusal(KvError.ConditionFailed, "held", isWrite: true));
                    else context.Reply(FrameType.WriteReply, output => WriteReply.Encode(output, s_applied, 2));
                    break;
            }
        }
    }

    private T Own<T>(T disposable)
        where T : IDisposable
    {
        _owned.Push(disposable);
        return disposable;
    }
}
