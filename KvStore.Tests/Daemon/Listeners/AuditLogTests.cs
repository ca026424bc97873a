using System.Text;
using System.Text.Json;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners.Audit;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class AuditLogTests
{
    private const long SecondNs = 1_000_000_000;

    private readonly List<string> _lines = [];
    private SimWorld _world = null!;
    private AuditLog _log = null!;
    private bool _isBlocked;

    [SetUp]
    public void Start()
    {
        _lines.Clear();
        (_world, _isBlocked) = (new SimWorld(seed: 1), false);
        var audited = new AuditedPrefixes(["app/secret/"u8.ToArray(), "{etcd}s/"u8.ToArray()]);
        _log = new AuditLog(audited, "n1", new SimClock(_world), line =>
        {
            if (!_isBlocked) _lines.Add(line);
            return !_isBlocked;
        });
    }

    [Test]
    public void Repeats_within_a_minute_are_counted()
    {
        for (var i = 0; i < 5; i++) Get("shop", "app/secret/a");
        Get("web", "app/secret/a");
        Pass(seconds: 59);
        Shown("audit", "token", "count").ShouldBe(["access shop 1", "access web 1"]);
        Pass(seconds: 1);
        Get("shop", "app/secret/a");
        Shown("audit", "token", "count")[2..].ShouldBe(["repeats shop 4", "access shop 1"]);
    }

    [TestCase("", true)]
    [TestCase("app/", true)]
    [TestCase("app/secret/x", true)]
    [TestCase("app/secrets", false)]
    [TestCase("other/", false)]
    public void A_scan_or_a_watch_is_logged_if_it_may_reach_an_audited_key(string prefix, bool isLogged)
    {
        _log.OnRequest(Token("t"), FrameType.Scan, ScanOf(prefix), isRefused: false);
        _log.OnRequest(Token("t"), FrameType.Changes, PollOf(prefix), isRefused: false);
        _log.OnRequest(Token("t"), FrameType.Changes, PollOf("app/", isKey: true), isRefused: false);
        Shown("operation", "prefix").ShouldBe(isLogged ? [$"scan {prefix}", $"watch {prefix}"] : []);
    }

    [TestCase("s/", "s0", "{etcd}s/")]
    [TestCase("s/a", "s/c", "{etcd}s/")]
    [TestCase("a", "z", "{etcd}")]
    [TestCase("a", "b", null)]
    public void A_range_appears_as_a_prefix_of_all_its_keys(string start, string end, string? prefix)
    {
        var keys = EtcdKeys.RangeOf(Encoding.UTF8.GetBytes(start), Encoding.UTF8.GetBytes(end));
        _log.OnEtcdWatch(Token("t"), keys, isRefused: false);
        Shown("prefix").ShouldBe(prefix is null ? [] : [prefix]);
    }

    [Test]
    public void Any_key_stays_on_one_line_of_ASCII_that_the_journal_does_not_split()
    {
        Get("t", "app/secret/a\n{\"audit\":\u2028\u001b[2J\\");
        Get("t", "app/secret/" + new string('"', 60_000));
        _lines.ShouldAllBe(line => line.All(letter => letter >= ' ' && letter <= '~') && line.Length < 48 << 10);
        Shown("key")[0].ShouldBe("app/secret/a\\x0a{\"audit\":\u2028\\x1b[2J\\\\");
    }

    [TestCase(1, AuditWindow.CallerBytes)]
    [TestCase(20, AuditWindow.NodeBytes + (20 * AuditWindow.ReservedBytes))]
    public void A_flood_is_limited_and_counted_and_hides_no_other_token(int tokens, int maxBytes)
    {
        const int gets = 2_000;
        for (var token = 0; token < tokens; token++)
            for (var i = 0; i < gets; i++) Get($"flood{token}", $"app/secret/{i}");
        _lines.SkipLast(1).Sum(line => line.Length).ShouldBeLessThan(maxBytes);
        Get("quiet", "app/secret/a");
        Shown("token")[^1].ShouldBe("quiet");

        var logged = _lines.Count;
        Pass(seconds: 60);
        var dropped = Shown("audit", "count")[logged..].Sum(line => int.Parse(line.Replace("dropped ", "")));
        (dropped, _log.Dropped).ShouldBe(((tokens * gets) + 1 - logged, dropped));
        Get("flood0", "app/secret/again");
        Shown("token")[^1].ShouldBe("flood0");
    }

    [TestCase("kvd.service")]
    [TestCase("kvd@.service")]
    public void The_journal_takes_more_than_the_quotas_allow(string unit)
    {
        _log.OnRequest(new Principal(Identity.Anonymous, "::1"), FrameType.Scan, ScanOf(""), isRefused: false);
        var minute = (AuditWindow.NodeBytes + (AuditWindow.MaxCallers * AuditWindow.ReservedBytes)) / _lines[0].Length;
        var lines = File.ReadAllLines(Path.Combine(SourceFiles.Root, "systemd", unit));
        lines.ShouldContain("LogRateLimitIntervalSec=30s");

        // An interval may have the accesses of two minutes, and the repeats of the first.
        int.Parse(lines.Single(line => line.StartsWith("LogRateLimitBurst=", StringComparison.Ordinal)).Split('=')[1])
            .ShouldBeGreaterThan(3 * minute);
    }

    [Test]
    public void What_a_blocked_output_has_missed_is_counted_when_it_returns()
    {
        Get("t", "app/secret/a");
        _isBlocked = true;
        foreach (var key in "aab") Get("t", $"app/secret/{key}");
        Pass(seconds: 60);
        _isBlocked = false;
        Pass(seconds: 60);
        Shown("audit", "count").ShouldBe(["access 1", "dropped 3"]);
    }

    [Test]
    public void A_blocked_journal_blocks_no_request()
    {
        using var output = new BlockedWriter();
        var line = new string('x', AuditWriter.MaxQueued / 2);
        using (var writer = new AuditWriter(output, forJournal: true))
        {
            (writer.TryWrite(line), writer.TryWrite(line), writer.TryWrite("x")).ShouldBe((true, true, false));
            output.Opened.SetResult();
        }

        $"{output}".ShouldBe($"<5>{line}\n<5>{line}\n");
    }

    [Test]
    public void Other_keys_allocate_nothing()
    {
        var (caller, key) = (Token("t"), "app/public"u8.ToArray());
        WriteOperation[] operations = [WriteOperation.Put(key, "v")];
        var write = new BatchWrite(operations, WriteMode.Strong, false, default, 1);
        (FrameType Type, byte[] Body)[] requests =
        [
            (FrameType.Get, GetOf("app/public")), (FrameType.Write, RandomMessages.Bytes(write.Encode)),
            (FrameType.Scan, ScanOf("app/public")), (FrameType.Changes, PollOf("app/public")),
        ];
        var call = new EtcdCall { Range = EtcdClient.Range("public/*") };
        var check = EtcdValidation.Of(call);
        Allocated();
        Allocated().ShouldBe(0);
        _lines.ShouldBeEmpty();

        long Allocated()
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            foreach (var (type, body) in requests) _log.OnRequest(caller, type, body, isRefused: false);
            _log.OnEtcdCall(caller, call, check, isRefused: false);
            _log.OnEtcdWatch(caller, check.Accesses[0].Keys, isRefused: false);
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    private static Principal Token(string name) =>
        new(Identity.Token, "10.0.0.7", new AccessToken(name, AccessRole.Read) { Hash = AccessToken.NoHash });

    private static byte[] GetOf(string key) =>
        RandomMessages.Bytes(new SingleGet(Encoding.UTF8.GetBytes(key), ReadConsistency.Quorum, default).Encode);

    private static byte[] ScanOf(string prefix) =>
        RandomMessages.Bytes(new ScanRequest { Prefix = Encoding.UTF8.GetBytes(prefix) }.Encode);

    private static byte[] PollOf(string prefix, bool isKey = false) => RandomMessages.Bytes(new ChangesRequest
    {
        Prefix = Encoding.UTF8.GetBytes(prefix),
        IsKey = isKey,
        PartitionCount = 16,
        Watcher = 1,
        Positions = [],
    }.Encode);

    private void Get(string token, string key) => _log.OnRequest(Token(token), FrameType.Get, GetOf(key), false);

    private void Pass(int seconds)
    {
        _world.RunFor(seconds * SecondNs);
        _log.Tick();
    }

    private string[] Shown(params string[] fields) => [.. _lines.Select(line => JsonElement.Parse(line))
        .Select(line => string.Join(' ', fields.Select(field => line.GetProperty(field))))];

    private sealed class BlockedWriter : StringWriter
    {
        public TaskCompletionSource Opened { get; } = new();

        public override void Write(string? value)
        {
            Opened.Task.Wait();
            base.Write(value);
        }
    }
}
