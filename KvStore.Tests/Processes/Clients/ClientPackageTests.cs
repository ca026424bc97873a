using System.Diagnostics;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Systemd;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>The programs of docs/how-to/use-python-and-node.md, outside the sources, with the installed packages and a secured cluster.</summary>
[Slow]
[NonParallelizable] // An interpreter needs CPU time to exit, which the clusters of other fixtures would take.
internal sealed class ClientPackageTests
{
    /// <summary>Only Debian's Python has Debian's modules.</summary>
    private const string Python = "/usr/bin/python3";

    private const string Pip = $"{Python} -m pip install --quiet --no-index --no-build-isolation --root-user-action ignore";

    private static readonly string s_version = typeof(KvClient).Assembly.GetName().Version!.ToString(3);
    private static readonly string s_here = $"{SourceFiles.Root}/KvStore.Tests/Processes/Clients";

    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
    private readonly HowTo _guide = new("use-python-and-node.md");
    private KvdCluster _cluster = null!;

    public enum Outage
    {
        None,
        NodesHang,
        NodesAreDown,
    }

    [OneTimeSetUp]
    public void Install()
    {
        foreach (var tool in (string[])["npm", "mypy", "git"])
            if (!SystemTool.Exists(tool)) Assert.Ignore($"{tool} is not installed");
        if (!Directory.Exists("/usr/lib/python3/dist-packages/uvicorn")) Assert.Ignore("'./build.sh test --slow' installs the modules of Python");
        if (!File.Exists(ClientFiles.Tsc)) Assert.Ignore("'./build.sh test --slow' installs TypeScript");
        _cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true });
        foreach (var file in (string[])["example.py", "example.mjs", "service.py", "service.mts"])
            File.WriteAllText($"{_directory}/{file}", _guide[file]);

        // The repository has the working tree's files, which need not be committed.
        Run($$"""
            sudo() { "$@"; }; kvctl() { '{{KvdBinary.Ctl}}' --endpoints '{{_cluster.Nodes[0].LocalSocket}}' "$@"; }
            {{new HowTo("secure.md")["credentials.sh"]}}
            '{{SourceFiles.Root}}/packaging/build-clients.sh' .
            {{Pip}} --target wheel ./kvd_client-{{s_version}}-py3-none-any.whl
            echo '{}' > package.json
            npm install --offline --no-audit --silent --cache npm-cache ./kvd-client-{{s_version}}.tgz
            '{{SourceFiles.Root}}/packaging/bundle-clients.sh' single
            cp '{{s_here}}'/{mistyped.mts,operations.py} .
            ln -s '{{ClientFiles.NodeTypes}}' node_modules/@types
            '{{ClientFiles.Tsc}}' --strict --module nodenext --target es2022 --types node service.mts mistyped.mts
            git init --quiet repository; mkdir repository/packaging; cp -r '{{SourceFiles.Root}}/packaging/clients' repository/packaging
            git -C repository add .; git -C repository -c user.name=test -c user.email=test@example.com commit --quiet -m clients
            {{Pip}} --target git "git+file://$PWD/repository#subdirectory=packaging/clients"
            mkdir from-clone; cp example.mjs mistyped.mts from-clone; cd from-clone; echo '{}' > package.json
            npm install --offline --no-audit --silent --cache ../npm-cache \
              --install-links ../repository/packaging/clients
            """);
    }

    [TearDown]
    public void Heal()
    {
        foreach (var node in _cluster.Nodes)
        {
            if (node.IsRunning) node.Signal(BackgroundProcess.SigCont);
            else node.Start();
        }
    }

    [OneTimeTearDown]
    public void Delete()
    {
        _cluster?.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [TestCase($"PYTHONPATH=wheel {Python} example.py")]
    [TestCase($"PYTHONPATH=git {Python} example.py")]
    [TestCase($"PYTHONPATH=single {Python} example.py")]
    [TestCase("node example.mjs")]
    [TestCase("node from-clone/example.mjs")]
    public void The_first_program_runs(string command)
    {
        Operate("put", "{shop}/news", "the end");
        var output = Run($"KVCTL_TOKEN_FILE=shop.token {command}");
        output.ShouldStartWith("9\n");
        output.ShouldContain("hello again");
    }

    [Test]
    public void The_packages_have_the_version_of_the_release_and_types()
    {
        Run($$"""
            PYTHONPATH=wheel {{Python}} -c 'import kvd; print(kvd.__version__)'
            node --input-type module -e 'import { version } from "kvd-client"; console.log(version)'
            node -p 'require("./node_modules/kvd-client/package.json").version'
            """).ShouldBe($"{s_version}\n{s_version}\n{s_version}\n");
        File.WriteAllText($"{_directory}/typed.py", "import kvd\nreveal_type(kvd.Client([]).lock('k').lost)\nkvd.Client([]).put('k', 5)\n");
        var errors = Run($"! PYTHONPATH=wheel mypy --strict --cache-dir /dev/null typed.py operations.py");
        errors.ShouldContain("threading.Event");
        errors.ShouldContain("Found 1 error");
    }

    [Test]
    public void The_package_from_a_clone_has_the_version_and_types_and_can_be_required() => Run($"""
        cd from-clone
        '{ClientFiles.Tsc}' --strict --noEmit --module nodenext --target es2022 --types node mistyped.mts
        node -p 'require("kvd-client").version'
        node -p 'require("./node_modules/kvd-client/package.json").version'
        """).ShouldBe($"{s_version}\n{s_version}\n");

    [Test]
    public void Typed_operations_and_their_example_in_the_reference_run() => Run($$"""
        PYTHONPATH='wheel:{{s_here}}' {{Python}} -B - <<'END'
        import examples, kvd, operations
        kv = kvd.Client(["https://localhost:{{_cluster.ApiPorts[0]}}"], open("shop.token").read(), "ca.pem")
        operations.apply_typed(kv)
        withdraw = examples.examples_of("reference/clients.md", kv).withdraw
        kv.put("{shop}/bank/ada", "10")
        print(*(withdraw(kv.get("{shop}/bank/ada"), 7) for _ in range(2)))
        END
        """).ShouldBe("True False\n");

    /// <summary>Without the flag, Node would load the ES module. Jest never does.</summary>
    [Test]
    public void A_CommonJS_program_compiles_and_runs()
    {
        File.WriteAllText($"{_directory}/common.cts", $$"""
            import { readFileSync } from "node:fs";
            import kvd = require("kvd-client");
            const kv = new kvd.Client(readFileSync("shop.token", "utf8"));
            kv.lock("{shop}/common", () => console.log(...Object.keys(kvd).sort()));
            """);
        Run($"""
            '{ClientFiles.Tsc}' --strict --module node16 --target es2022 --types node common.cts
            node --no-require-module common.cjs
            """).ShouldBe("Client KvdError KvdRecord version\n");
    }

    /// <summary>Babel takes the whole object for a default import only if it lacks the mark.</summary>
    [Test]
    public void The_exports_for_CommonJS_are_a_plain_object() => Run("""
        node -p 'const kvd = require("./node_modules/kvd-client/kvd.cjs"); kvd.version = 1;
          [kvd.version, kvd.__esModule, kvd.Client.name, kvd.KvdError.name, kvd.KvdRecord.name].join()'
        """).ShouldBe("1,,Client,KvdError,KvdRecord\n");

    [Test]
    public void Pickles_and_tracebacks_name_only_the_module_kvd([Values("wheel", "single")] string form) => Run($"""
        PYTHONPATH={form} {Python} - <<'END'
        import kvd, pickle
        print(*set(getattr(kvd, name).__module__ for name in kvd.__all__ if name != "Operation"))
        try:
            kvd.Client(["http://127.0.0.1:1"]).get("")
        except ValueError as error:
            for each in error, kvd.Records(k=kvd.Record("k", b"v", "1")):
                data = pickle.dumps(each, 0)
                print(b"kvd." in data, repr(pickle.loads(data)) == repr(each))
        END
        """).ShouldBe("kvd\nFalse True\nFalse True\n");

    [Test]
    public void The_single_files_do_not_depend_on_the_place_of_the_sources() => Run($"""
        mkdir elsewhere; cp -R '{SourceFiles.Root}/packaging' elsewhere; ln -s '{SourceFiles.Root}/out' elsewhere
        PYTHONHASHSEED=1 elsewhere/packaging/bundle-clients.sh again
        diff -r -x __pycache__ single again; ls again
        """).ShouldBe("kvd.d.mts\nkvd.mjs\nkvd.py\n");

    [TestCase("_POLL_SECONDS = 1", "_POLL_SECONDS comes from both")]
    [TestCase("def socket(): pass", "socket comes from both")]
    [TestCase("from .errors import KvdError as Failure", "must not rename")]
    [TestCase("def late(): from .errors import KvdError", "move this import to the top")]
    public void A_module_that_would_break_the_single_file_is_refused(string code, string message) => Run($"""
        rm -rf broken; cp -R wheel/kvd broken; printf '"A module."\n%s\n' '{code}' > broken/new.py
        ! {Python} '{SourceFiles.Root}/packaging/bundle-python.py' broken 2>&1
        """).ShouldContain(message);

    /// <summary>A busy machine only adds time, so the best of a few rounds counts.</summary>
    [Test]
    public async Task A_service_follows_its_configuration_leads_and_stops_within_a_second([Values] bool isPython, [Values] Outage outage)
    {
        var seconds = double.MaxValue;
        for (var round = 0; round < 3 && seconds >= 1; round++) seconds = await SecondsToStopAsync(isPython, outage);
        TestContext.Out.WriteLine($"{seconds:0.00} s");
        seconds.ShouldBeLessThan(1);
    }

    /// <summary>One instance holds the lock, and another waits for it. Returns the time of the slower one.</summary>
    private async Task<double> SecondsToStopAsync(bool isPython, Outage outage)
    {
        Heal();
        _cluster.Operate("leases", "{shop}/billing/leader", "--revoke", "--force");
        Operate("delete", "{shop}/billing/leader");
        var title = $"{Guid.NewGuid()}";
        int[] ports = [KvdBinary.FreePort(), KvdBinary.FreePort()];
        using var leader = Start(ports[0]).Prints("leading");
        using var waiter = Start(ports[1]).Prints(isPython ? "Uvicorn running" : "[");
        if (outage == Outage.None)
        {
            // A value that is not text must not keep the other values from the service.
            Run($"printf '\\377' | '{KvdBinary.Ctl}' --endpoints '{_cluster.Nodes[0].LocalSocket}' put {{shop}}/config/binary -");
        }

        Operate("put", "{shop}/config/title", title);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        foreach (var (service, port) in ((BackgroundProcess[])[leader, waiter]).Zip(ports))
        {
            if (!isPython) service.Prints(title);
            else await Eventually.HoldsAsync(async () => (await http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/config"))).Contains(title));
        }

        Operate("delete", "{shop}/config/binary");
        (waiter.Out + waiter.Error).ShouldNotContain("leading");
        foreach (var node in outage == Outage.None ? [] : _cluster.Nodes)
        {
            if (outage == Outage.NodesHang) node.Signal(BackgroundProcess.SigStop);
            else node.Kill();
        }

        var seconds = Math.Max(SecondsToStop(waiter), SecondsToStop(leader));
        if (outage == Outage.None) Operate("scan", "{shop}/billing/leader").Out.ShouldBeEmpty("the leader has released its lock");
        return seconds;

        BackgroundProcess Start(int port) => new("sh", "-c",
            $"cd {_directory}; KVCTL_TOKEN_FILE=shop.token PYTHONPATH=wheel exec "
            + (isPython ? $"{Python} -m uvicorn service:app --port {port}" : "node service.mjs"));
    }

    private static double SecondsToStop(BackgroundProcess service)
    {
        var watch = Stopwatch.StartNew();
        service.Signal(BackgroundProcess.SigTerm);
        var result = service.End();
        result.ExitCode.ShouldBe(0, result.ToString());
        result.ToString().ShouldNotContain("CancelledError");
        return watch.Elapsed.TotalSeconds;
    }

    private ProcessResult Operate(params string[] words) => KvdCluster.Retry(() => _cluster.Nodes[0].LocalSocket, words);

    private string Run(string script) => new ProcessRunner("bash", ["-eo", "pipefail", "-c", script]) { Directory = _directory }.Output();
}
