using System.Text;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class ClientActivityTests
{
    private static readonly ActivityFilter s_all = ActivityFilter.Of(null);

    private ManualClock _clock = null!;
    private ClientActivity _activity = null!;

    [SetUp]
    public void Create() => _activity = new ClientActivity(_clock = new ManualClock());

    /// <summary>The bounds are more than six standard deviations wide.</summary>
    [Test]
    public void A_key_with_a_twentieth_of_a_sudden_load_stands_out_and_is_forgotten_after_it()
    {
        for (var second = 0; second < ActivityReply.WindowSeconds; second++)
        {
            NextSecond();
            for (var i = 0; i < 100_000; i++) Get(i % 20 == 0 ? "hot" : "crowd", i % 20 == 0 ? "k" : $"k{second}.{i}");
        }

        var report = _activity.Sampler.Read(s_all);
        var top = report.Keys[0];
        (Encoding.UTF8.GetString(top.Key), top.Client.Name).ShouldBe(("k", "hot"));
        top.Reads.ShouldBeInRange(8_000, 45_000);
        report.Keys.Count.ShouldBe(1, "a key that was drawn once is chance");
        report.Clients.Sum(row => row.Reads).ShouldBeInRange(400_000, 600_000);

        for (var second = 0; second < ActivityReply.WindowSeconds; second++) NextSecond();
        Get("crowd", "quiet");
        _activity.Sampler.Read(s_all).Keys.ShouldHaveSingleItem().Reads.ShouldBe(1);
    }

    [Test]
    public void The_counters_are_exact_and_have_a_bounded_number_of_labels()
    {
        for (var i = 0; i < 3_000; i++) Get($"t{i % 150}", "k");
        foreach (var error in (KvError[])[KvError.NoQuorum, KvError.ConditionFailed, KvError.NotFound]) _activity.OnError(Token("t0"), error);
        var counts = _activity.Counts.ToDictionary(token => token.Label, token => (token.Requests, token.Errors));
        (counts.Count, counts["t0"], counts["(other)"]).ShouldBe((101, (20, 1), (1_000, 0)));
    }

    [Test]
    public void Revoked_and_expired_tokens_give_up_their_labels_and_their_series()
    {
        using var metrics = new NodeMetrics("1");
        metrics.ReadSamplesFrom(() => new NodeSample { Tokens = [.. _activity.Counts] });
        for (var i = 0; i < 200; i++) Get($"t{i % 100}", "k");
        Series().Length.ShouldBe(100);

        AccessToken[] tokens = [Listed("t0", endsMs: 0), Listed("t1", endsMs: 51), Listed("t2", endsMs: 50)];
        _activity.ReleaseLabels(tokens, nowMs: 50);
        foreach (var token in (string[])["shop", "t3"]) Get(token, "k");
        Series().ShouldBe(["\"shop\"} 1", "\"t0\"} 2", "\"t1\"} 2", "\"t3\"} 1"], ignoreOrder: true);

        static AccessToken Listed(string name, ulong endsMs) =>
            new(name, AccessRole.Read) { Hash = AccessToken.NoHash, EndsMs = endsMs };

        string[] Series() =>
        [
            .. Encoding.UTF8.GetString(metrics.ExportText().Span).Split("kvd_token_requests_total{token=").Skip(1)
                .Select(rest => rest.Split('\n')[0]),
        ];
    }

    /// <summary>An error has no key, so it may concern one outside the prefixes.</summary>
    [Test]
    public void A_token_with_prefixes_sees_only_its_own_errors()
    {
        foreach (var token in (string[])["web", "shop"])
        {
            Get(token, "web/k");
            _activity.OnError(Token(token), KvError.NoQuorum);
        }

        _activity.Sampler.Read(new ActivityFilter(ShowsKeys: true, "web", ["web/"u8.ToArray()])).Clients
            .Select(row => (row.Client.Name, row.Reads, row.Errors)).ShouldBe([("web", 1, 1), ("shop", 1, 0)]);
    }

    [Test]
    public void A_malformed_request_counts_without_a_key([Values(FrameType.Get, FrameType.Write, FrameType.Scan, FrameType.Changes)] FrameType type)
    {
        _activity.OnRequest(Token("t"), type, [0, 0, 0, 0]);
        var report = _activity.Sampler.Read(s_all);
        (report.Clients.Single().Requests, report.Keys.Count).ShouldBe((1, 0));
    }

    private static Author Token(string name) => new(AuthorKind.Token, name, "10.0.0.7");

    private void NextSecond()
    {
        _clock.BootTimeNs += 1_000_000_000;
        _activity.Sampler.Tick();
    }

    private void Get(string token, string key)
    {
        using var body = new FrameBuffer();
        GetRequest.Encode(body, ReadConsistency.Local, Encoding.UTF8.GetBytes(key), default, sizesOnly: false);
        _activity.OnRequest(Token(token), FrameType.Get, body.Written);
    }
}
