using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>What etcd's clients see after an import from etcd into {etcd}.</summary>
[Parallelizable]
internal sealed class EtcdImportTests
{
    private const string A = "{'key':'ay9h','create_revision':30,'mod_revision':4000,'version':9,'value':'MQ=='}";
    private const string B = "{'key':'ay9i','create_revision':40,'mod_revision':40,'version':1}";
    private const string C = "{'key':'ay9j','create_revision':20,'mod_revision':4500,'version':2,'value':'Mw=='}";
    private const string Leased = "{'key':'ay9s','create_revision':50,'mod_revision':50,'version':1,'lease':7}";
    private const string Header = "'header':{'revision':5000}";
    private const string Records = $"'kvs':[{A},{B},{C}]";
    private const string Export = "{" + Header + "," + Records + "}";
    private const string Moved = "k/c=3 20 v2, k/a=1 30 v9, k/b= 40 v1";
    private const string Warning = "revisions may go back";

    private EtcdCluster _etcd = null!;
    private SimGateway _gateway = null!;

    private RangeResponse Stored => _etcd.Read(new RangeRequest(Range("k/*")) { SortTarget = SortTarget.Create });

    private string StoredText => string.Join(", ", Stored.Kvs.Select(record =>
        $"{record.Key.ToStringUtf8()}={record.Value.ToStringUtf8()} {record.CreateRevision} v{record.Version}"));

    [SetUp]
    public void Start() => Use(new EtcdCluster(SimCluster.SmallOptions));

    [TearDown]
    public async Task StopAsync()
    {
        await _gateway.DisposeAsync();
        _etcd.Dispose();
    }

    [TestCase(Export, "--format etcd")]
    [TestCase(Export, "--if-absent")]
    [TestCase(Export, "--fast")]
    [TestCase("{" + Records + "," + Header + "}", "")]
    [TestCase("{'header':{'revision':'5000'}," + Records + "}", "")]
    [TestCase("{'header':{'revision':5e+3}," + Records + "}", "")]
    [TestCase("{'header':{'revision':41},'kvs':[" + B + "]}{" + Header + "}{'kvs':[" + A + "," + C + "]}", "")]
    public async Task Revisions_continue_and_the_order_of_creation_stays(string input, string options)
    {
        var run = await ImportAsync(input, options);
        (run.Code, run.Error).ShouldBe((ExitCode.Done, ""));
        run.Out.ShouldContain("The etcd revision is now at least 5002.");
        StoredText.ShouldBe(Moved);
        Stored.Kvs.ShouldAllBe(record => record.ModRevision > 5000);
        _etcd.History("k/*", from: 5001).Compacted.ShouldBe(5002);
        _etcd.History("k/*", from: _etcd.Write("k/new")).Changes.ShouldHaveSingleItem();
    }

    [Test]
    public async Task A_whole_export_passes_on_an_unattended_terminal()
    {
        var file = Path.GetTempFileName();
        await File.WriteAllTextAsync(file, Export.Replace('\'', '"'));
        _gateway.Answer = "";
        var run = await _gateway.RunAsync(isTerminal: true, "import", file, "--prefix", "{etcd}");
        File.Delete(file);
        (run.Code, StoredText).ShouldBe((ExitCode.Done, Moved), run.Error);
    }

    [TestCase("{" + Header + "}", 5002)]
    [TestCase("{" + Header + ",'kvs':[" + Leased + "]}", 5003)]
    public async Task An_export_without_a_key_to_write_raises_the_revision(string input, long revision)
    {
        var result = (await ImportAsync(input, "--json")).Documents[^1];
        result.GetProperty("least_etcd_revision").GetString().ShouldBe($"{revision}");
        (Stored.Header.Revision, Stored.Count).ShouldBe((revision, 0));
    }

    [Test]
    public async Task After_a_rehearsal_surplus_keys_are_named_and_no_revision_falls()
    {
        await ImportAsync("{'header':{'revision':4999}}");
        var last = ((string[])["k/b", "k/a", "k/c", "k/l", "k/old"]).Max(key => _etcd.Write(key));

        var run = await ImportAsync(Export.Replace(C, $"{C},{Leased}"), "--json --yes");
        run.Code.ShouldBe(ExitCode.Done);
        run.Error.ShouldMatch("input: .*k/l.*\n.*input: .*k/old.*\n.*surplus keys: 2");
        run.Documents[^1].GetProperty("surplus").GetString().ShouldBe("2");
        StoredText.ShouldBe("k/c=3 20 v2, k/a=1 30 v9, k/b= 40 v2, k/l=v 5005 v1, k/old=v 5006 v1");
        _etcd.History("k/*", from: last + 1).Changes.Count.ShouldBe(3);
        Should.Throw<EtcdException>(() => _etcd.Read(Range("k/a", 5001))).Message.ShouldContain("compacted");
    }

    [Test]
    public async Task A_quiet_import_names_no_surplus_keys()
    {
        _etcd.Write("k/old");
        var run = await ImportAsync(Export, "-q");
        (run.Code, run.Out).ShouldBe((ExitCode.Done, ""));
        run.Error.ShouldNotMatch("surplus|not in the input");
    }

    [Test]
    public async Task A_plan_names_surplus_keys_and_changes_nothing()
    {
        var before = _etcd.Write("k/old");
        (await ImportAsync(Export, "--plan")).Error.ShouldMatch("at least 5002\n.*k/old");
        Stored.Header.Revision.ShouldBe(before);
    }

    [Test]
    public async Task An_interrupted_import_continues_at_its_offset()
    {
        const string input = "{" + Records + "," + Header + "}";
        var offset = input.IndexOf(C, StringComparison.Ordinal);
        (await ImportAsync(input[..(offset + 5)], "--yes")).Error.ShouldContain($"--offset {offset}");
        Stored.Kvs[0].ModRevision.ShouldBeGreaterThan(4000);

        (await ImportAsync(input, $"--offset {offset}")).Error.ShouldBeEmpty();
        StoredText.ShouldBe(Moved);
        Stored.Header.Revision.ShouldBeGreaterThan(5000);
    }

    [Test]
    public async Task If_absent_leaves_an_existing_key_as_it_is()
    {
        _etcd.Write("k/a");
        (await ImportAsync(Export, "--if-absent")).Error.ShouldContain("keep their own revisions");
        StoredText.ShouldBe("k/a=v 2 v1, k/c=3 20 v2, k/b= 40 v1");
    }

    [Test]
    public async Task A_missing_or_absurd_revision_is_refused(
        [Values("null", "-1", "1.5", "'x'", "9223372036854775807", "1e99")] string revision)
    {
        await MustInsistAsync(Export.Replace("5000", revision), "", "unchanged output");
        (StoredText, Stored.Header.Revision).ShouldBe((Moved, 4503));
    }

    [Test]
    public async Task A_revision_that_a_restore_would_not_reach_is_kept_and_pointed_out()
    {
        (await ImportAsync(Export.Replace("5000", $"{1L << 59}"))).Error.ShouldContain("a restore into a new cluster");
        Stored.Header.Revision.ShouldBeGreaterThan(1L << 59);
    }

    [TestCase(KvError.Unauthorized, "", "sudo kvctl")]
    [TestCase(KvError.NoQuorum, "--fast", "--strong")]
    public async Task A_refused_raise_refuses_the_import(KvError code, string options, string remedy)
    {
        var refusal = new ErrorReply { Code = code, Message = "refused", Outcome = Outcome.NotApplied };
        var writes = 0;
        _gateway.BeforeWrite = () => writes++ < 2 ? ScriptedReply.Of(FrameType.Error, refusal.Encode) : null;
        await MustInsistAsync(Export, options, remedy);
        Stored.Kvs.ShouldAllBe(record => record.CreateRevision == 2 && record.ModRevision == 2);
    }

    [Test]
    public async Task Without_a_listener_the_import_is_refused_and_times_to_live_keep_working()
    {
        await _gateway.DisposeAsync();
        _gateway = new SimGateway();
        foreach (var option in (string[])["", "--plan"])
        {
            var run = await ImportAsync(Export, option);
            run.Code.ShouldBe(ExitCode.Usage, run.Error);
            run.Error.ShouldMatch($"{Warning}.*etcd.listen");
            run.Error.ShouldNotContain("retrying");
        }

        (await ImportAsync(Export, "--yes")).Code.ShouldBe(ExitCode.Done);
        (await _gateway.RunAsync("get", "{etcd}k/a")).Out.ShouldBe("1\n");
        (await _gateway.RunAsync("put", "{etcd}k/t", "v", "--ttl", "1h")).Code.ShouldBe(ExitCode.Done);
    }

    [TestCase(4_102, 1, "", "has 4102")]
    [TestCase(4_091, 1, "--plan", "with --prefix")]
    [TestCase(50, Limits.ValueBytes + 1, "", "a value has at most")]
    public async Task A_record_that_is_too_large_is_named(int keyBytes, int valueBytes, string options, string cause)
    {
        var run = await ImportAsync(ExportWith("k/long".PadRight(keyBytes, 'x'), valueBytes), options);
        run.Code.ShouldNotBe(ExitCode.Done);
        run.Error.ShouldContain(cause);
        run.Error.ShouldContain("'k/longxxx");
        run.Error.Length.ShouldBeLessThan(1_000);
    }

    [Test]
    public async Task A_value_that_the_listener_would_not_write_again_is_named(
        [Values("", "-q", "--plan")] string options, [Values(0, 1)] int excess)
    {
        var put = new EtcdCall { Put = Put("k/big", new string('v', 1 << 20)) };
        var fitting = EtcdValidation.MaxRequestBytes - (put.CalculateSize() - (1 << 20));
        var run = await ImportAsync(ExportWith("k/big", fitting + excess), options);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Error.Contains("k/big", StringComparison.Ordinal).ShouldBe(excess > 0, run.Error);
        run.Error.ShouldNotContain("k/a");
    }

    [Test]
    public async Task The_deletion_of_the_whole_keyspace_needs_no_separator()
    {
        _etcd.Write("k/old");
        var run = await _gateway.RunAsync("delete", "--prefix", "{etcd}", "--yes");
        (run.Code, Stored.Count).ShouldBe((ExitCode.Done, 0));
    }

    [TestCase(Export, "other/")]
    [TestCase("{'key':'k/a','value':'1'}", "{etcd}")]
    public async Task Other_imports_leave_the_history_alone(string input, string prefix)
    {
        _etcd.Write("k/old");
        var run = await ImportAsync(input, prefix: prefix);
        (run.Code, run.Error, _etcd.History("k/*", from: 1).Compacted).ShouldBe((ExitCode.Done, "", 0));
    }

    private static string ExportWith(string key, int valueBytes) => Export.Replace(
        B, $"{{'key':'{Bytes(key).ToBase64()}','value':'{Convert.ToBase64String(new byte[valueBytes])}'}}");

    private void Use(EtcdCluster etcd) => (_etcd, _gateway) = (etcd, new SimGateway(etcd.Cluster));

    private async Task MustInsistAsync(string input, string options, string remedy)
    {
        var refused = await ImportAsync(input, options);
        _etcd.RunFor(1);
        (refused.Code, Stored.Count).ShouldBe((ExitCode.Usage, 0), refused.Error);
        refused.Error.ShouldMatch($"{Warning}.*{remedy}");

        var run = await ImportAsync(input, $"{options} --yes");
        _etcd.RunFor(1);
        (run.Code, Stored.Count).ShouldBe((ExitCode.Done, 3), run.Error);
        run.Out.ShouldNotContain("etcd revision");
    }

    private Task<CtlRun> ImportAsync(string input, string options = "", string prefix = "{etcd}")
    {
        _gateway.Piped = input.Replace('\'', '"');
        var words = options.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return _gateway.RunAsync(["import", "-", "--prefix", prefix, .. words]);
    }
}
