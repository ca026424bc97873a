using System.IO.Compression;
using System.IO.Pipelines;
using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>The inputs that `import` and `sync` refuse before they write, and those that only look like them.</summary>
[Parallelizable]
internal sealed class InputDoubtTests
{
    private const string Record = "{'key':'a','value':'1'}\n";
    private const string EtcdStart = "{'header':{'revision':5},'kvs':[{'key':'YQ==','value':'eA=='}]";

    private ScriptedNode _node = null!;
    private string _folder = null!;

    private bool HasWritten => _node.Received.Any(request => request.Type == FrameType.Write);

    [SetUp]
    public void Start() => (_node, _folder) = (ScriptedNode.Whole(), Directory.CreateTempSubdirectory().FullName);

    [TearDown]
    public async Task StopAsync()
    {
        await _node.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    [TestCase("import -", "", "the input is empty", "")]
    [TestCase("import - --format etcd", "\n", "the input is empty", "")]
    [TestCase("import @a.yaml", "", "the input is empty", "")]
    [TestCase("sync - s/", "", "the input is empty", "")]
    [TestCase("import -", EtcdStart + ",'more':true}", "without --limit", "a=x")]
    [TestCase("import -", "{'kvs':[{'key':'YQ=='},{'key':'Yg=='}]}", "without --keys-only", "a= b=")]
    [TestCase("import -", "[{'key':'a','value':'T3Nsbw=='}]", "--format consul", "a=T3Nsbw==")]
    [TestCase("import -", "[{'key':'a','flags':0,'value':'8080'}]", "looks like plain text", null)]
    [TestCase("import -", "[{'key':'a','flags':0,'value':'myDb'}]", "looks like plain text", null)]
    [TestCase("import - --format consul", "[{'key':'a','value':'eA=='},{'key':'b','value':'true'}]", "of 'b'", null)]
    [TestCase("import - --prefix s//", Record, "has an empty part", "s//a=1")]
    [TestCase("import - --prefix s", Record, "look like 'sa'", "sa=1")]
    [TestCase("import @a.env --prefix s", "A=1", "look like 'sA'", "sA=1")]
    [TestCase("sync @a.env s/", "PASSWORD=abc #123", "line 1: PASSWORD: the text from # on", "s/PASSWORD=abc")]
    [TestCase("sync @a.env s/", "A=1\nA=2", "line 2: A is set again", "s/A=2")]
    [TestCase("import - --prefix s/", "{'key':'s/a','value':'1'}", "would get it twice", "s/s/a=1")]
    [TestCase("import @a.yaml --prefix s/", "s:\n  a: 1", "would get it twice", "s/s/a=1")]
    [TestCase("import -", "{'message':'Not Found'}", "the error of a server", "message=Not Found")]
    [TestCase("sync - s/", "{'error':{'code':403}}", "the error of a server", "s/error/code=403")]
    [TestCase("sync @a.yaml s/", "a: [b]", "line 1: a: a list", "s/a/0=b")]
    public async Task A_doubt_is_refused_until_the_user_insists(string line, string text, string cause, string? stored)
    {
        foreach (var option in (string[])["", " --plan"])
        {
            var run = await RunAsync(line + option, text);
            (run.Code, HasWritten).ShouldBe((ExitCode.Usage, false), run.Error);
            run.Error.ShouldContain(cause);
            run.Error.ShouldContain("--yes");
        }

        (await RunAsync($"{line} --yes", text)).Code.ShouldBe(ExitCode.Done);
        if (stored is null) HasWritten.ShouldBeTrue();
        else (await StoredAsync()).ShouldBe(stored);
    }

    [TestCase("import @a", "[]", "")]
    [TestCase("import @a", "{'header':{'revision':1}}", "")]
    [TestCase("sync @a.env s/", "# nothing yet", "")]
    [TestCase("import @a", EtcdStart + ",'more':false}", "a=x")]
    [TestCase("import @a", EtcdStart + ",'count':900}", "a=x")]
    [TestCase("import @a.json", "{'more':true}", "more=true")]
    [TestCase("import @a", "{'kvs':[{'key':'YQ=='}]}", "a=")]
    [TestCase("import @a", "{'kvs':[{'key':'YQ=='},{'key':'Yg==','value':'eA=='}]}", "a= b=x")]
    [TestCase("import @a --allow-empty", "{'kvs':[{'key':'YQ=='},{'key':'Yg=='}]}", "a= b=")]
    [TestCase("import @a", "[{'key':'a','value':'8080'}]", "a=8080")]
    [TestCase("import @a", "{'key':'a','value':'eA=='}", "a=eA==")]
    [TestCase("import @a --format kvd", "[{'key':'a','value':'eA=='}]", "a=eA==")]
    [TestCase("import @a", "[{'key':'a','flags':0,'value':'ODA4MA=='}]", "a=8080")]
    [TestCase("import @a", "[{'key':'a','flags':0,'value':'b3Ns'}]", "a=osl")]
    [TestCase("import @a", "[{'Key':'a/','Flags':0,'Value':null}]", "a/=")]
    [TestCase("import @a --prefix s_", Record, "s_a=1")]
    [TestCase("import @a --prefix s://", Record, "s://a=1")]
    [TestCase("import @a --prefix s", "{'key':'/a','value':'1'}", "s/a=1")]
    [TestCase("import @a", "{'key':'a','value':'kvd.error/1'}", "a=kvd.error/1")]
    [TestCase("import @a", "{'key':'a','value':'1'}", "a=1")]
    [TestCase("import @a", Record + "\n\n" + Record, "a=1")]
    [TestCase("sync @a.env s/", "A=a # b\nA=a\nB=a#b\nC=\"a #b\"", "s/A=a s/B=a#b s/C=a #b")]
    [TestCase("sync @a.yaml s/", "v: 1.10\r\ndb:\r\n  password: \"[0027]\"", "s/db/password=[0027] s/v=1.10")]
    [TestCase("sync @a s/ --format csv", "\ufeffid;key;value\r\n1;PORT;8080", "s/PORT=8080")]
    [TestCase("import @a --prefix s/", Record + "{'key':'s/b','value':'2'}", "s/a=1 s/s/b=2")]
    [TestCase("import @a --prefix s/", "{'key':'t/s/a','value':'1'}", "s/t/s/a=1")]
    [TestCase("import @a", "{'key':'s/s/a','value':'1'}", "s/s/a=1")]
    [TestCase("import @a.json", "{'message':'Hello','port':80}", "message=Hello port=80")]
    [TestCase("import @a.json", "{'status':'open','title':'Shop'}", "status=open title=Shop")]
    [TestCase("import @a.yaml", "message: Hello", "message=Hello")]
    [TestCase("import @a.csv", "id,key,value\n1,PORT,8080", "PORT=8080")]
    public async Task A_look_alike_passes_on_an_unattended_terminal(string line, string text, string stored)
    {
        var run = await RunAsync(line, text, isTerminal: true);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        (await StoredAsync()).ShouldBe(stored);
    }

    [TestCase(Record + "{'key':'b','val", "line 2: not JSON")]
    [TestCase(Record + "{'schema':'kvd.error/1','ok':false}\n" + Record, "line 2: the export has failed")]
    [TestCase("[{'Key':'a','Flags':0,'Value':'8080'},{'Key':'b','Flags':0,'Value':'db.1'}]", "values are plain")]
    public async Task A_late_fault_is_found_before_the_first_write(string text, string cause)
    {
        foreach (var line in (string[])["import -", "import @a", "import @a --plan"])
        {
            foreach (var isManual in (bool[])[true, false])
            {
                var run = await RunAsync(line, text, isManual: isManual);
                (run.Code, HasWritten).ShouldBe((ExitCode.Usage, false), run.Error);
                run.Error.ShouldContain(cause);
            }
        }
    }

    [Test]
    [Slow]
    public async Task A_long_pipe_that_ends_as_a_partial_export_fails()
    {
        var blanks = new string(' ', ImportInput.MaxPipedBytes);
        var bytes = Encoding.UTF8.GetBytes($"{EtcdStart}{blanks},'more':true}}".Replace('\'', '"'));
        using var error = new StringWriter();
        var streams = new CtlStreams
        {
            Out = Stream.Null,
            Error = error,
            OpenInput = () => PipeReader.Create(new MemoryStream(bytes)).AsStream(),
            Environment = _ => null,
        };
        var code = await CtlMain.RunAsync(["import", "-", "--endpoints", _node.Address], streams, default);
        code.ShouldBe(ExitCode.Partial, error.ToString());
        error.ToString().ShouldContain("without --limit");
    }

    [Test]
    public async Task An_export_that_fails_ends_with_one_line_that_import_refuses([Values("", " --json")] string option)
    {
        _node.On(FrameType.Scan, _ => ScriptedReply.Of(
            FrameType.Error, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: false).Encode));
        var export = await RunAsync($"export --local{option}", "");
        (export.Code != ExitCode.Done, export.Documents.Length).ShouldBe((true, 1));

        var run = await CtlRun.OfAsync(["import", "-", "--endpoints", _node.Address], [], export.OutBytes);
        run.Code.ShouldNotBe(ExitCode.Done);
        run.Error.ShouldContain("the export has failed");
    }

    [Test]
    public async Task An_expiry_beyond_the_latest_moment_is_none()
    {
        await RunAsync("import -", "{'key':'a','value':'1','expires_at':'9999-12-31T23:59:59Z'}");
        WriteRequestView.Decode(_node.Only(FrameType.Write)).First.Flags.HasFlag(OperationFlags.Expiry).ShouldBeFalse();
    }

    [TestCase("meta.json\0", true, "consul kv export")]
    [TestCase("\0\0\0\0\0\0\0\0\u0004\0\0\0\0\0\0\0\u00ed\u00da\u000c\u00ed", false, "etcdctl get")]
    [TestCase("REDIS0011", false, "Valkey")]
    [TestCase("VALKEY080", false, "Valkey")]
    public async Task A_snapshot_of_another_store_is_named(string start, bool isPacked, string advice)
    {
        var path = Path.Combine(_folder, "snapshot");
        await using (var file = File.Create(path))
        await using (Stream output = isPacked ? new GZipStream(file, CompressionMode.Compress) : file)
            await output.WriteAsync(Encoding.Latin1.GetBytes(start.PadRight(512, '\0')));
        (await CtlRun.AtAsync(_node, "import", path)).Error.ShouldContain(advice);
        (await CtlRun.OfAsync("snapshot", "verify", path)).Error.ShouldContain(advice);
    }

    [Test]
    public async Task The_default_text_of_etcdctl_is_named() =>
        (await RunAsync("import -", "/app/greeting\nhello\n")).Error.ShouldContain("-w json");

    [Test]
    public async Task The_files_of_a_directory_stay_whole_values()
    {
        await File.WriteAllTextAsync(Path.Combine(_folder, "a.yaml"), "b: 1");
        (await CtlRun.AtAsync(_node, "sync", _folder, "s/")).Code.ShouldBe(ExitCode.Done);
        (await StoredAsync()).ShouldBe("s/a.yaml=b: 1");
    }

    private async Task<string> StoredAsync() =>
        (await CtlRun.AtAsync(_node, "scan")).Out.TrimEnd('\n').Replace('\t', '=').Replace('\n', ' ');

    /// <param name="line">@NAME is a file with the text, which is also piped in.</param>
    private async Task<CtlRun> RunAsync(string line, string text, bool isTerminal = false, bool isManual = true)
    {
        var bytes = Encoding.UTF8.GetBytes(text.Replace('\'', '"'));
        var words = line.Split(' ').Select(word => word is ['@', .. var name] ? FileOf(name) : word);
        return await CtlRun.OfAsync(
            [.. words, "--endpoints", _node.Address, "--timeout", "30s"],
            isManual ? [] : new() { ["KVCTL_MANUAL"] = "false" }, isTerminal ? [] : bytes,
            isTerminal, isTerminal, isTerminal);

        string FileOf(string name)
        {
            var path = Path.Combine(_folder, name);
            File.WriteAllBytes(path, bytes);
            return path;
        }
    }
}
