using System.Text.Json;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>`kvctl get --at` and `kvctl watch --from`, with the real executable on real nodes.</summary>
[Parallelizable]
internal sealed class HistoryCommandTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private KvdCluster _cluster = null!;
    private int _etcdPort;
    private ProcessResult[] _withoutHistory = [];
    private string _overwritten = "";
    private string _kept = "";

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Default);
        (_overwritten, _kept) = (Put("{etcd}early", "1"), Put("{etcd}early", "2"));
        _withoutHistory = [Try("get", "{etcd}early", "--at", "1"), Try("watch", "{etcd}", "--from", "1")];
        _etcdPort = KvdBinary.FreePort();
        _cluster.Nodes[0].Stop();
        Start(_cluster.Nodes[0]);
        Eventually.Holds(() => Try("get", "{etcd}early", "--at", "1"), get => get.ExitCode == 0);
        _cluster.WaitUntilWritable();
    }

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public void Without_a_listener_both_name_the_setting()
    {
        foreach (var result in _withoutHistory) ShouldFail(result, 5, "set etcd.listen");
    }

    [Test]
    [RunsFirst]
    public void A_write_from_before_the_history_is_known_only_if_it_was_the_last()
    {
        Run("get", "{etcd}early", "--at", _kept).ShouldBe("2\n");
        ShouldFail(Try("get", "{etcd}early", "--at", _overwritten), 5, "before the first change in the history: the oldest etcd revision is 1");
        ShouldFail(Try("watch", "{etcd}", "--from", _kept), 5, "before the first change in the history");
        Put("{etcd}first", "1");
        using var watch = Watch("{etcd}", "--from", "1").Prints("synced\n");
        watch.Out.ShouldBe("put\t{etcd}first\t1\nsynced\n");
    }

    [Test]
    public void A_get_reads_at_both_kinds_of_revision()
    {
        var (first, second) = (Put("{etcd}get/a", "1"), Put("{etcd}get/b", "x"));
        Put("{etcd}get/a", "2");
        Run("delete", "{etcd}get/a");
        var read = Try("get", "{etcd}get/a", "--at", second, "--json").Json;
        (read.GetProperty("revision").GetString(), read.GetProperty("achieved").GetString()).ShouldBe((first, "quorum"));
        var number = RevisionOf(read);
        Run("get", "{etcd}get/a", "{etcd}get/b", "--at", $"{number + 1}", "--quorum").ShouldBe("2\nx\n");
        Run("get", "{etcd}get/a", "{etcd}get/b", "--at", first, "--default", "none", "--raw").ShouldBe("1none");
        ShouldFail(Try("get", "{etcd}get/a", "--at", $"{number + 2}"), 3, "not found");

        var newest = WireRevision.Parse(Put("{etcd}get/c", "y"));
        Run("get", "{etcd}get/b", "--at", $"{newest}").ShouldBe("x\n");
        foreach (var future in (string[])[$"{number + 4}", $"{long.MaxValue}", $"{newest with { Index = newest.Index + 1 }}"])
            ShouldFail(Try("get", "{etcd}get/b", "--at", future), 5, $"after the newest change under {{etcd}}, which has the etcd revision {number + 3}");
        foreach (var future in (string[])[$"{number + 5}", $"{long.MaxValue}", $"{newest with { Index = newest.Index + 1 }}"])
            ShouldFail(Try("watch", "{etcd}", "--from", future), 5, $"after the newest change under {{etcd}}, which has the etcd revision {number + 3}");
    }

    [Test]
    public void A_watch_prints_past_changes_and_then_follows()
    {
        Put("{etcd}w/a", "0");
        var first = Put("{etcd}w/a", "1");
        Put("{etcd}other", "x");
        Put("{etcd}w/ab", "2");
        Run("delete", "{etcd}w/a");
        var number = EtcdRevisionOf(first);
        using var text = Watch("{etcd}w/", "--from", first).Prints("synced\n");
        using var json = Watch("--key", "{etcd}w/a", "--from", $"{number}", "--json").Prints("synced");
        using var next = Watch("{etcd}", "--from", $"{number + 4}", "--keys-only").Prints("synced\n");
        Put("{etcd}w/a", "3");
        Put("{etcd}w/z", "4");

        text.Prints("\t4\n").Out
            .ShouldBe("put\t{etcd}w/a\t1\nput\t{etcd}w/ab\t2\ndelete\t{etcd}w/a\tdeleted\nsynced\nput\t{etcd}w/a\t3\nput\t{etcd}w/z\t4\n");
        next.Prints("w/z\n").Out.ShouldBe("synced\nput\t{etcd}w/a\nput\t{etcd}w/z\n");
        Eventually.Holds(() => EventsOf(json).Count == 4);
        EventsOf(json).Select(one => $"{one.GetProperty("event")} {RevisionOf(one) - number} {one.GetProperty("previous")}")
            .ShouldBe(["put 0 {\"utf8\":\"0\"}", "delete 3 {\"utf8\":\"1\"}", "synced 3 ", "put 4 "]);
    }

    [Test]
    public void A_watch_ends_with_its_reader()
    {
        var script = $"kvctl --endpoints \"$0\" --timeout 30s watch {{etcd}}idle/ --from {Put("{etcd}other", "y")} | head -n 1";
        using var pipe = new BackgroundProcess("bash", "-o", "pipefail", "-c", script, _cluster.Endpoints);
        pipe.End().ShouldBe(new ProcessResult(0, "synced\n", ""));
    }

    [Test]
    public async Task A_compacted_revision_is_refused_with_the_oldest_one()
    {
        var (gone, oldest) = (Put("{etcd}c", "1"), Put("{etcd}c", "2"));
        var number = EtcdRevisionOf(oldest);
        using var http = new HttpClient();
        using var body = new StringContent($"{{\"revision\":{number}}}");
        (await http.PostAsync(new Uri($"http://127.0.0.1:{_etcdPort}/v3/kv/compaction"), body)).EnsureSuccessStatusCode();
        foreach (var revision in (string[])[gone, $"{number - 1}"])
        {
            ShouldFail(Try("get", "{etcd}c", "--at", revision), 5, $"compacted: the oldest etcd revision is {number}");
            ShouldFail(Try("watch", "{etcd}c", "--from", revision), 5, $"compacted: the oldest etcd revision is {number}");
        }

        Run("get", "{etcd}c", "--at", $"{number}").ShouldBe("2\n");
        using var watch = Watch("{etcd}c", "--from", oldest).Prints("put\t{etcd}c\t2\nsynced\n");
    }

    [TestCase("get plain --at 5", "only keys under {etcd}")]
    [TestCase("get {etcd}a {etcd} --at 5", "only keys under {etcd}")]
    [TestCase("watch {etc --from 5", "only keys under {etcd}")]
    [TestCase("watch --key {etcd} --from 5", "only keys under {etcd}")]
    [TestCase("get {etcd}a --at 0", "is not an etcd revision")]
    [TestCase("get {etcd}a --at 7.x", "is not a time")]
    [TestCase("watch {etcd} --from 0.0@1795360000123.2.n1", "is not an etcd revision")]
    [TestCase("get {etcd}a --at 5 --local", "cannot be used together")]
    [TestCase("get {etcd}a --at 5 --nearest", "cannot be used together")]
    [TestCase("get {etcd}a --at 5 --at-least 7.318@1795360000123.2.n1", "cannot be used together")]
    [TestCase("get {etcd}a --at 5 --trace", "cannot be used together")]
    [TestCase("watch {etcd} --from 5 --max-memory 1GiB", "cannot be used together")]
    [TestCase("watch {etcd} --from 5 --settle 1s", "cannot be used together")]
    [TestCase("watch {etcd} --from 5 -- true", "pipe the output")]
    public void A_command_line_that_makes_no_sense_is_refused(string words, string cause) => ShouldFail(Try(words.Split(' ')), 2, cause);

    [Test]
    [Slow]
    public async Task A_watch_misses_and_repeats_nothing_while_nodes_die()
    {
        var first = Put("{etcd}n", "0");
        using var watch = Watch("--key", "{etcd}n", "--from", first, "--json").Prints("synced");
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = _cluster.Endpoints.Split(','), Timeout = Patience });
        using var stop = new CancellationTokenSource();
        var adding = Task.Run(async () =>
        {
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(2));
            while (!stop.IsCancellationRequested && await pace.WaitForNextTickAsync()) await TryAddAsync(client);
        });
        foreach (var node in _cluster.Nodes)
        {
            node.Kill();
            var seen = watch.Out.Length;
            await Eventually.HoldsAsync(() => Task.FromResult(watch.Out.Length > seen + 50_000));
            Start(node);
            _cluster.WaitUntilWritable();
        }

        await stop.CancelAsync();
        await adding;
        foreach (var node in _cluster.Nodes) node.Kill();
        await Eventually.HoldsAsync(() => Task.FromResult(EventsOf(watch)[^1].GetProperty("event").GetString() == "stale"));
        foreach (var node in _cluster.Nodes) Start(node);
        _cluster.WaitUntilWritable();
        var sum = int.Parse(Run("add", "{etcd}n"), System.Globalization.CultureInfo.InvariantCulture);
        Put("{etcd}n", "end");
        await Eventually.HoldsAsync(() => Task.FromResult(watch.Out.Contains("\"end\"", StringComparison.Ordinal) && watch.Out.EndsWith('\n')));
        var puts = EventsOf(watch).FindAll(one => one.GetProperty("event").GetString() == "put");
        puts.Select(put => put.GetProperty("value").GetProperty("utf8").GetString()).ShouldBe([.. Enumerable.Range(0, sum + 1).Select(i => $"{i}"), "end"]);
        (RevisionOf(puts[^1]) - RevisionOf(puts[0])).ShouldBe(sum + 1);
    }

    private static async Task TryAddAsync(KvClient client)
    {
        try
        {
            await client.AddAsync("{etcd}n"u8.ToArray(), 1);
        }
        catch (KvException)
        {
            // The counter shows which additions were applied.
        }
    }

    private static void ShouldFail(ProcessResult result, int code, string cause)
    {
        (result.ExitCode, result.Out).ShouldBe((code, ""), result.ToString());
        result.Error.ShouldContain(cause);
    }

    private static long RevisionOf(JsonElement document) => document.GetProperty("etcd_revision").GetInt64();

    /// <summary>The last line is empty, or not yet complete.</summary>
    private static List<JsonElement> EventsOf(BackgroundProcess watch) => [.. watch.Out.Split('\n')[..^1].Select(line => JsonElement.Parse(line))];

    private void Start(KvdProcess node) => node.Start(node == _cluster.Nodes[0] ? ["--etcd", $"127.0.0.1:{_etcdPort}"] : []);

    private long EtcdRevisionOf(string revision) => RevisionOf(Try("get", "{etcd}early", "--at", revision, "--json").Json);

    private string Put(string key, string value) => JsonElement.Parse(Run("put", key, value, "--json")).GetProperty("revision").GetString()!;

    private BackgroundProcess Watch(params string[] words) => BackgroundProcess.Kvctl(_cluster.Endpoints, ["--timeout", "30s", "watch", .. words]);

    private ProcessResult Try(params string[] words) => Kvctl.Run(_cluster.Endpoints, ["--timeout", "30s", .. words]);

    private string Run(params string[] words)
    {
        var result = Try(words);
        result.ExitCode.ShouldBe(0, result.ToString());
        return result.Out;
    }
}
