using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>What `import` stores for the files of kvctl, etcd and Consul.</summary>
internal sealed class ImportFormatTests
{
    private const string Consul =
        "[\n\t{\n\t\t'key': 'app/',\n\t\t'flags': 0,\n\t\t'value': ''\n\t},\n\t{'key': 'app/greeting', 'flags': 42, 'value': 'aGVsbG8='}\n]";

    private const string Etcd = "{'header':{'cluster_id':14841639068965178418,'revision':3},'kvs':["
        + "{'key':'L2U=','create_revision':2,'mod_revision':2,'version':1},"
        + "{'key':'L2c=','create_revision':3,'mod_revision':3,'version':1,'value':'aGVsbG8='},"
        + "{'key':'L2w=','create_revision':4,'mod_revision':4,'version':1,'value':'eA==','lease':7587848875122224907}],'count':3}";

    [TestCase(Consul, "", "app/\t\napp/greeting\thello\n", "Records written: 2.\nRecords that lost their Consul flags: 1.\n")]
    [TestCase(Etcd, "", "/e\t\n/g\thello\n", "Records written: 2.\nKeys skipped because they have a lease: 1.\n")]
    [TestCase(Etcd, "--format etcd --prefix old:", "old:/e\t\nold:/g\thello\n",
        "Records written: 2.\nKeys skipped because they have a lease: 1.\n")]
    [TestCase("{'schema':'kvd.scan/1','key':'a','value':'1','lease':'00000000000000ab'}{'schema':'kvd.scan/1','key':'b','value':'2','lease':null}", "",
        "b\t2\n", "Records written: 1.\nKeys skipped because they have a lease: 1.\n")]
    [TestCase("{'key':'L2c=','mod_revision':'3','value':'eA==','lease':'0'}", "", "/g\tx\n", "Records written: 1.\n")]
    [TestCase("{'key':'a','value':'eA=='}", "--format consul", "a\tx\n", "Records written: 1.\n")]
    [TestCase("{'key':'YQ==','value':null}", "--format etcd", "a\t\n", "Records written: 1.\n")]
    [TestCase("[{'LockIndex':0,'Key':'a','Flags':0,'Value':'eA==','ModifyIndex':5},"
        + "{'Key':'b/','Flags':0,'Value':null}]", "", "a\tx\nb/\t\n", "Records written: 2.\n")]
    [TestCase("[{'key':'a','value':'8080'},{'key':'b','value':'true'}]", "", "a\t8080\nb\ttrue\n",
        "Records written: 2.\n")]
    [TestCase("[{'key':'a','value':'eA=='},{'key':'b','value':'x'}]", "", "a\teA==\nb\tx\n", "Records written: 2.\n")]
    [TestCase("[{'key':'YQ==','value':'eA=='}]", "--format kvd", "YQ==\teA==\n", "Records written: 1.\n")]
    [TestCase("{'header':{'revision':1}}", "", "", "Records written: 0.\n")]
    [TestCase("[]", "--format consul", "", "Records written: 0.\n")]
    public async Task Each_format_is_decoded(string input, string options, string stored, string said)
    {
        await using var node = ScriptedNode.Whole();
        var run = await ImportAsync(node, input, options);
        (run.Code, run.Out, run.Error).ShouldBe((ExitCode.Done, said, ""));
        (await CtlRun.AtAsync(node, "scan")).Out.ShouldBe(stored);
    }

    [TestCase(Consul, "--format kvd", "line 2: unknown field \"flags\"")]
    [TestCase(Etcd, "--format consul", "line 1: unknown field \"header\"")]
    [TestCase("{'key':'a','flags':0,'value':'hello!'}", "", "line 1: \"value\" is not a string in base64")]
    [TestCase("{'key':'a','flags':0,'value':''}\n{'key':'b','value':'abcd'}", "", "line 2: this record has the format kvd, but those before it have consul")]
    [TestCase("{'schema':'kvd.scan/1','key':'a','value':null}", "", "line 1: \"value\" is null: repeat the scan without --keys-only")]
    [TestCase("{'key':'a','value':'1','version':'7.3'}", "", "line 1: unknown field \"version\"")]
    [TestCase("", "--format etcd", "the input is empty")]
    [TestCase("", "--format consul", "the input is empty")]
    [TestCase("/app/greeting\nhello\n", "--format etcd", "etcdctl get -w json")]
    [TestCase("app/greeting:hello\n", "--format consul", "consul kv export")]
    public async Task What_does_not_fit_its_format_is_refused(string input, string options, string message)
    {
        await using var node = ScriptedNode.Whole();
        var run = await ImportAsync(node, input, options);
        run.Code.ShouldNotBe(ExitCode.Done);
        run.Error.ShouldContain(message);
    }

    [TestCase(Etcd, "--format etcd")]
    [TestCase(Consul, "--format consul")]
    public async Task No_truncated_export_passes_for_a_whole_one(string input, string options)
    {
        await using var node = ScriptedNode.Whole();
        for (var length = input.Length - 1; length > 0; length -= 7)
        {
            var run = await ImportAsync(node, input[..length], options);
            run.Code.ShouldNotBe(ExitCode.Done);
            run.Error.ShouldContain("it may be truncated", customMessage: input[..length]);
        }
    }

    [Test]
    public async Task What_a_scan_prints_can_be_imported()
    {
        await using var node = ScriptedNode.Whole();
        await CtlRun.AtAsync(node, "put", "k", "v");
        (await ImportAsync(node, (await CtlRun.AtAsync(node, "scan", "--json")).Out, "--prefix copy/")).Code.ShouldBe(ExitCode.Done);
        (await CtlRun.AtAsync(node, "scan")).Out.ShouldBe("copy/k\tv\nk\tv\n");
    }

    [Test]
    public async Task A_record_that_has_expired_does_not_touch_its_key()
    {
        await using var node = ScriptedNode.Whole();
        const string expired = "{'key':'session/7','value':'old','expires_at':'2020-01-01T00:00:00Z'}";
        (await ImportAsync(node, expired)).Out.ShouldBe("Records written: 0.\nRecords skipped because they have expired: 1.\n");
        (await ImportAsync(node, expired, "--json")).Documents[^1].GetProperty("expired").GetString().ShouldBe("1");
        node.Received.ShouldNotContain(request => request.Type == FrameType.Write);
    }

    private static Task<CtlRun> ImportAsync(ScriptedNode node, string json, string options = "") => CtlRun.OfAsync(
        ["import", "-", "--endpoints", node.Address, "--timeout", "30s", .. options.Split(' ', StringSplitOptions.RemoveEmptyEntries)],
        [], Encoding.UTF8.GetBytes(json.Replace('\'', '"')));
}
