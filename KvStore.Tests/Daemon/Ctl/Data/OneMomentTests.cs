using System.Text.RegularExpressions;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>
/// Before each read of kvctl, a batch gives the first and the last key of a hash tag the next number.
/// </summary>
[Parallelizable]
[Slow]
internal sealed class OneMomentTests
{
    private const int Fillers = 30;

    private SimCluster _cluster = null!;
    private SimGateway _gateway = null!;
    private int _number;

    [SetUp]
    public void Start()
    {
        _cluster = new SimCluster(seed: 1, 3, 16, SimCluster.SmallOptions).Led();
        _gateway = new SimGateway(_cluster);
        Fill("{t}/m", Fillers, bytes: 100_000);
        _gateway.BeforeRequest = type =>
        {
            if (type is FrameType.Scan or FrameType.Changes or FrameType.Get) Flip();
        };
    }

    [TearDown]
    public async Task StopAsync()
    {
        await _gateway.DisposeAsync();
        _cluster.Dispose();
    }

    [TestCase("export {t}/")]
    [TestCase("export")]
    [TestCase("export {t}/ --local")]
    [TestCase("export {t}/ --format env")]
    [TestCase("scan {t}/")]
    [TestCase("scan {t}/ --nearest --json")]
    [TestCase("scan {t}/ --start {t}/a --end {t}/zz")]
    public async Task A_listing_has_the_whole_batch(string line)
    {
        var run = await DoneAsync(line.Split(' '));
        run.Out.Count('\n').ShouldBe(Fillers + 2);
        NumbersIn(run.Out).ShouldBe([_number, _number]);
    }

    [Test]
    public async Task Explicit_pages_are_of_several_moments() =>
        NumbersIn((await DoneAsync("scan", "{t}/", "--limit", "100")).Out).ShouldBeUnique();

    [Test]
    public async Task A_range_has_only_its_keys() =>
        (await DoneAsync("scan", "{t}/", "--start", "{t}/m015", "--end", "{t}/m028")).Out
            .Split('\n')[..^1].Select(line => line[..8])
                .ShouldBe(Enumerable.Range(15, 13).Select(i => $"{{t}}/m{i:000}"));

    [Test]
    public async Task A_copy_has_the_whole_batch([Values] bool namesKeys)
    {
        string[] names = ["a", .. Enumerable.Range(0, Fillers).Select(i => $"m{i:000}"), "n000", "n001", "z"];
        Fill("{t}/n", count: 2, bytes: 1);
        await DoneAsync(["copy", "{t}/", "{u}/",
            .. namesKeys ? names.SelectMany(name => (string[])["--only", name]) : []]);
        NumbersIn((await DoneAsync("get", "{u}/a", "{u}/z", "--json")).Out).Distinct().ShouldHaveSingleItem();
    }

    [Test]
    public async Task The_plan_of_sync_has_the_whole_batch()
    {
        _gateway.Piped = "a=new\nz=new\n";
        var numbers =
            NumbersIn((await DoneAsync("sync", "-", "{t}/", "--format", "env", "--plan", "--diff", "--yes")).Out);
        numbers.ShouldBe([_number, _number]);
    }

    [Test]
    public async Task The_client_scans_a_hash_tag_at_one_moment()
    {
        await using var client = await KvClient.ConnectAsync(_gateway.Address);
        var records = await client.ScanRecordsAsync("{t}/").ToListAsync();
        (records.Count, records[0].ValueText, records[^1].ValueText)
            .ShouldBe((Fillers + 2, $"#{_number}", $"#{_number}"));
    }

    [Test]
    public async Task Records_beyond_the_limit_are_an_error_with_advice()
    {
        await using var client = await KvClient.ConnectAsync(_gateway.Address);
        var scan = new MomentScan(client, new ListingMemory(2 << 20) { Advice = "read pages" });
        var failure = await Should.ThrowAsync<KvException>(() => scan.ListAsync([new ScanRequest()], default));
        (failure.Code, failure.Advice).ShouldBe((KvError.TooLarge, "read pages"));
    }

    [Test]
    public async Task A_large_export_waits_in_a_file_and_omits_what_has_ended_meanwhile()
    {
        Fill("large/", count: 250, bytes: 100_000);
        Fill("small/", count: 900, bytes: 10);
        var directory = Directory.CreateTempSubdirectory();
        _gateway.Variables["TMPDIR"] = Path.Combine(directory.FullName, "missing");
        var failed = await _gateway.RunAsync("export");
        (failed.Code, failed.Out).ShouldBe((ExitCode.Unclassified, ""));
        failed.Error.ShouldContain("Set TMPDIR");

        // The first page of the listing has both keys.
        Write(WriteOperation.Put("{t}/b", "deleted"), WriteOperation.Put("{t}/c", "v", ttl: TimeSpan.FromSeconds(3)));
        _gateway.Variables["TMPDIR"] = directory.FullName;
        var (flip, polls) = (_gateway.BeforeRequest!, 0);
        _gateway.BeforeRequest = type =>
        {
            flip(type);
            if (type != FrameType.Changes || ++polls != 2) return;
            Write(WriteOperation.Delete("{t}/b"));
            _cluster.World.RunFor(4_000_000_000);
        };
        (await DoneAsync("export", "{t}/")).Out.Count('\n').ShouldBe(Fillers + 2);

        var whole = await DoneAsync("export");
        NumbersIn(whole.Out).Distinct().ShouldHaveSingleItem();
        _gateway.BeforeRequest = null;
        var scanned = (await DoneAsync("scan")).Out.Split('\n')[..^1].Where(line => !line.Contains('#'));
        whole.Out.Split('\n')[..^1].Where(line => !line.Contains('#'))
            .Select(line =>
                string.Join('\t', Regex.Matches(line, "\"utf8\":\"([^\"]*)").Select(text => text.Groups[1])))
            .SequenceEqual(scanned).ShouldBeTrue("the export has the records of a scan, in its order");
        directory.Delete(recursive: false);
    }

    private static List<int> NumbersIn(string text) =>
        [.. Regex.Matches(text, @"#(\d+)").Select(match => int.Parse(match.Groups[1].Value, provider: null))];

    private async Task<CtlRun> DoneAsync(params string[] words)
    {
        var run = await _gateway.RunAsync(words);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        return run;
    }

    private void Fill(string prefix, int count, int bytes)
    {
        var puts = Enumerable.Range(0, count)
            .Select(i => WriteOperation.Put($"{prefix}{i:000}", $"{i}".PadRight(bytes, 'x')));
        foreach (var put in puts) Write(put);
    }

    private void Flip() =>
        Write(WriteOperation.Put("{t}/a", $"#{++_number}"), WriteOperation.Put("{t}/z", $"#{_number}"));

    private void Write(params WriteOperation[] batch) =>
        _cluster.BodyOf(_cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, batch)));
}
