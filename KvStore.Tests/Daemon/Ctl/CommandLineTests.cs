using System.CommandLine.Parsing;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Help;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>What the command line refuses, always with status 2, words on standard error and nothing on standard output; and its help.</summary>
internal sealed class CommandLineTests
{
    [TestCase("putt k v", "unknown command 'putt'; did you mean 'put'?")]
    [TestCase("stauts", "unknown command 'stauts'; did you mean 'cluster status'?")]
    [TestCase("set k v", "unknown command 'set'; did you mean 'put'?")]
    [TestCase("help clustr", "unknown command 'clustr'; did you mean 'cluster'?")]
    [TestCase("frobnicate", "unknown command 'frobnicate'\n")]
    [TestCase("cluster leaf n1", "unknown command 'leaf'")]
    [TestCase("cluster leave", "'leave' needs NODE: ")]
    [TestCase("cluster leave n1 --plan --detach", "--plan and --detach cannot be used together")]
    [TestCase("cluster rebalance --weight n4", "--weight: 'n4' is not NODE=W with a whole number from 1 to 64, such as n4=2")]
    [TestCase("cluster rebalance n4=2", "unknown argument 'n4=2'; did you mean '--weight n4=2'?")]
    [TestCase("cluster recover --lost n2 --dry-run", "unknown option '--dry-run'")]
    [TestCase("cluster recover --lost --dry-run", "--lost needs NODE, but '--dry-run' is an option")]
    [TestCase("cluster recover --lost n2 n3", "unknown argument 'n3'; did you mean '--lost n3'?")]
    [TestCase("cluster recover --lost n2", "needs confirmation, but standard input is not a terminal")]
    [TestCase("cluster recover", "needs confirmation, but standard input is not a terminal")]
    [TestCase("cluster recover --plan --yes", "--plan and --yes cannot be used together")]
    [TestCase("op wait twelve", "'twelve' is not an operation ID")]
    [TestCase("put k", "'put' needs VALUE: the value; ")]
    [TestCase("put k v w", "Unrecognized command or argument 'w'.")]
    [TestCase("get", "'get' needs KEY...: ")]
    [TestCase("get k --quorun", "unknown option '--quorun'; did you mean '--quorum'?")]
    [TestCase("get --nope k", "unknown option '--nope'; put -- before arguments that begin with -")]
    [TestCase("put k -5", "unknown option '-5'; put -- before arguments that begin with -")]
    [TestCase("get k --quorum --local", "--quorum and --local cannot be used together")]
    [TestCase("get k --at-least 7.318", "--at-least: '7.318' is not a revision (term.index@ms.counter.nID)")]
    [TestCase("get k l --at-least 7.318@1.0.n1", "--at-least works with one key only, because a revision belongs to one partition")]
    [TestCase("get --key-base64 %", "--key-base64: '%' is not base64")]
    [TestCase("put k v --strong --fast", "--strong and --fast cannot be used together")]
    [TestCase("put k v --ttl 5", "--ttl: '5' is not a duration from 1ms to 36500d such as 250ms, 5s, 2m, 1h or 7d")]
    [TestCase("put k v --if-absent --if-version 1.1", "--if-absent and --if-version cannot be used together")]
    [TestCase("put k v --if-absent --fast", "a write with a condition is always strong: leave out --fast")]
    [TestCase("put k v --request-id 1795360600000:a --fast", "a write with --request-id is always strong: leave out --fast")]
    [TestCase("put k v --request-id order-7", "--request-id: 'order-7' is not a UUID, or TIME:NAME")]
    [TestCase("put k v --request-id 1795360600:a", "--request-id: '1795360600:a' is not a UUID, or TIME:NAME with a Unix time in milliseconds")]
    [TestCase("delete k l --request-id 1795360600000:a", "--request-id works with one key only")]
    [TestCase("outcome 1795360600000:a", "--key is missing")]
    [TestCase("put k v --if-version x", "--if-version: 'x' is not a revision (term.index@ms.counter.nID) or a version (term.index)")]
    [TestCase("batch @/nonexistent/file", "cannot read '/nonexistent/file'")]
    [TestCase("batch @/tmp", "cannot read '/tmp': it is a directory")]
    [TestCase("batch @", "@ needs a file name")]
    [TestCase("delete k l --if-version 1.1", "--if-version works with one key only")]
    [TestCase("delete k --if-absent", "unknown option '--if-absent'")]
    [TestCase("delete a --strong=yes", "--strong takes no value, but got 'yes'")]
    [TestCase("delete a --json:1", "--json takes no value, but got '1'")]
    [TestCase("--trace=1 delete a", "--trace takes no value")]
    [TestCase("delete a --fast=", "--fast takes no value")]
    [TestCase("delete a -h=x", "-h takes no value")]
    [TestCase("scan -0=a", "-0 takes no value")]
    [TestCase("put k v --ttl= 5s", "--ttl: '' is not a duration")]
    [TestCase("put k -h", "-h and --help ask for help, so nothing was changed")]
    [TestCase("delete a --help", "-h and --help ask for help, so nothing was changed")]
    [TestCase("put k v --value w", "VALUE and --value cannot be used together")]
    [TestCase("put k --value", "Required argument missing for option: '--value'")]
    [TestCase("delete", "'delete' needs KEY... or --prefix")]
    [TestCase("delete --prefix", "Required argument missing for option: '--prefix'")]
    [TestCase("delete --prefix= --fast", "--prefix is empty")]
    [TestCase("delete --prefix a b", "KEY and --prefix cannot be used together")]
    [TestCase("delete --prefix a --prefix b", "expects a single argument")]
    [TestCase("delete --prefix a --if-version 1.1", "--prefix and --if-version cannot be used together")]
    [TestCase("delete --prefix a --trace", "--trace and --prefix cannot be used together")]
    [TestCase("scan -0 --count", "--null and --count cannot be used together")]
    [TestCase("import - --format redis", "--format: 'redis' is not kvd, etcd, consul, json, yaml, csv, env or dotenv")]
    [TestCase("import - --format env --offset 5", "--offset does not work with settings")]
    [TestCase("export env/ --format env --json", "--format env and --json cannot be used together")]
    [TestCase("export --format etcd", "--format: 'etcd' is not kvd or env")]
    [TestCase("put k v -q --print-old", "--quiet and --")]
    [TestCase("get k --default v --json=true", "--json")]
    [TestCase("scan a b", "Unrecognized command or argument 'b'.")]
    [TestCase("scan --limit 0", "--limit: '0' is not a whole number from 1 to 9223372036854775807")]
    [TestCase("scan --limit x", "--limit: 'x' is not")]
    [TestCase("scan --cursor !", "--cursor: '!' is not a cursor that kvctl printed")]
    [TestCase("scan --start", "Required argument missing for option: '--start'.")]
    [TestCase("explain", "'explain' needs KEY: ")]
    [TestCase("cluster init --size 2", "--size: '2' is not a whole number from 3 to 100")]
    [TestCase("cluster init --partitions 100", "--partitions: '100' is not a power of two from 16 to 4096")]
    [TestCase("cluster init --partitions 8192", "--partitions: '8192' is not")]
    [TestCase("cluster join", "no invitation given: paste it, or pass it on standard input")]
    [TestCase("bench --ops 5 --duration 5s", "--ops and --duration cannot be used together")]
    [TestCase("bench --client 5", "unknown option '--client'; did you mean '--clients'?")]
    [TestCase("bench --clients 0", "--clients: '0' is not a whole number from 1 to 10000")]
    [TestCase("bench --clients 10000 --depth 2", "--clients times --depth is at most 10000")]
    [TestCase("bench --mix scan=1", "--mix: 'scan=1' is not weights such as get=95,put=5")]
    [TestCase("bench --value-size 17MiB", "--value-size: '17MiB' is not a size from 0 to 16777216")]
    [TestCase("bench --zipf -1", "--zipf: '-1' is not a number from 0 to 5")]
    [TestCase("bench --keys 99999999", "--keys: '99999999' is not")]
    [TestCase("bench --strong --fast", "--strong and --fast cannot be used together")]
    [TestCase("version x", "Unrecognized command or argument 'x'.")]
    [TestCase("schema nope", "unknown schema 'nope'")]
    [TestCase("completion csh", "'csh' is not bash, zsh or fish")]
    [TestCase("version --timeout 5", "--timeout: '5' is not a duration")]
    [TestCase("version --consistency eventual", "--consistency: 'eventual' is neither fast nor strong")]
    [TestCase("version --endpoints shop:c07d1be2@a:7400/9xLW", "--endpoints: a host name cannot contain @, and a connection string begins with kvd://")]
    [TestCase("version --endpoints host", "--endpoints: 'host' is not HOST:PORT")]
    [TestCase("--token-file /nonexistent version", "--token-file: token file '/nonexistent': no such file")]
    public async Task Wrong_command_lines_end_with_2(string line, string message)
    {
        foreach (var json in (string[][])[[], ["--json"]])
        {
            var run = await CtlRun.OfAsync([.. json, .. line.Split(' ', StringSplitOptions.RemoveEmptyEntries)], []);
            run.Code.ShouldBe(ExitCode.Usage, run.Error);
            run.Out.ShouldBeEmpty();
            run.Error.ShouldContain(message);
            run.Error.ShouldContain("See 'kvctl");
        }
    }

    [TestCase("KVCTL_ENDPOINTS", "nowhere", "KVCTL_ENDPOINTS: 'nowhere' is not HOST:PORT")]
    [TestCase("KVCTL_CONSISTENCY", "eventual", "KVCTL_CONSISTENCY: 'eventual' is neither fast nor strong")]
    public async Task Wrong_variables_are_named(string variable, string value, string message)
    {
        var run = await CtlRun.OfAsync(["get", "k"], new() { [variable] = value });
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldContain(message);
    }

    [TestCase("cluster init", true)]
    [TestCase("cluster join kvd-join:a:1/02", true)]
    [TestCase("cluster invite", true)]
    [TestCase("cluster replace n3", true)]
    [TestCase("cluster recover --plan", true)]
    [TestCase("cluster replace n3 --plan", false)]
    [TestCase("cluster leave n3", false)]
    [TestCase("cluster status", false)]
    public void What_only_the_node_on_this_host_can_do_is_asked_of_no_other(string line, bool isForOwnNode)
    {
        var tree = new CommandTree();
        var parse = tree.Parse(line.Split(' '));
        var command = (CtlCommand)parse.CommandResult.Command;
        var settings = tree.Global.Read(parse, name => name == "KVCTL_ENDPOINTS" ? "host1:7400" : null, command.IsForOwnNode(parse));
        settings.Endpoints.ShouldBe([isForOwnNode ? "/run/kvd/kvd.sock" : "host1:7400"]);
    }

    [Test]
    public async Task Help_goes_to_standard_output_and_lists_the_commands_of_this_build_alone()
    {
        var run = await CtlRun.OfAsync("help");
        run.Code.ShouldBe(ExitCode.Done);
        run.Error.ShouldBeEmpty();
        GoldenFile.Check("help.txt", run.Out);
        GoldenFile.Check("help-put.txt", (await CtlRun.OfAsync("put", "--help")).Out);
        GoldenFile.Check("help-bench.txt", (await CtlRun.OfAsync("bench", "-h")).Out);
    }

    [Test]
    public async Task Without_arguments_the_everyday_commands_fit_on_one_screen()
    {
        var run = await CtlRun.OfAsync();
        run.Code.ShouldBe(ExitCode.Done);
        run.Out.Count(letter => letter == '\n').ShouldBeLessThanOrEqualTo(30);
        foreach (var command in CommandTree.Everyday) run.Out.ShouldContain($"\n  {command} ");
        run.Out.ShouldContain("'kvctl help' lists all commands");
    }

    [TestCase("", "--help")]
    [TestCase("", "-h")]
    [TestCase("", "--json --help")]
    [TestCase("", "--help --no-color")]
    [TestCase("cluster", "cluster --help")]
    [TestCase("help cluster init", "cluster init --help")]
    public async Task Help_comes_in_whatever_way_it_is_asked_for(string line, string same)
    {
        var run = await CtlRun.OfAsync(line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        (run.Code, run.Error).ShouldBe((ExitCode.Done, ""));
        run.Out.ShouldBe((await CtlRun.OfAsync(same.Split(' '))).Out);
    }

    private static IEnumerable<ToolCommand> Commands => Under(new CommandTree().Root);

    [Test]
    public void Help_fits_a_terminal_and_its_examples_are_command_lines()
    {
        foreach (var command in Commands)
        {
            HelpText.Of(command).Split('\n').ShouldAllBe(line => line.Length <= 80);
            foreach (var example in command.Example.Replace("\\\n", "").Split('\n'))
            {
                var line = command.ChildUsage.Length > 0 ? example.Split(" -- ")[0] : example;
                string[] words = [.. CommandLineParser.SplitCommandLine(line.Replace('\'', '"'))];
                var parse = new CommandTree().Parse(words[(Array.IndexOf(words, "kvctl") + 1)..]);
                parse.Errors.ShouldBeEmpty(example);
                example.ShouldStartWith(parse.CommandResult.Command is CtlCommand leaf && leaf.IsForOwnNode(parse) ? "sudo kvctl " : "kvctl ");
            }
        }
    }

    [Test]
    public async Task The_manual_names_every_command_and_option()
    {
        var manual = (await CtlRun.OfAsync("help", "--man")).Out;
        manual.ShouldStartWith(".TH KVCTL 1 ");
        foreach (var option in Commands.SelectMany(c => c.Options).Where(o => !o.Hidden)) manual.ShouldContain(option.Name.Replace("-", "\\-"));
    }

    [TestCase("write")]
    [TestCase("write/1")]
    [TestCase("kvd.write/1")]
    public async Task Schemas_go_by_short_and_long_names(string name)
    {
        var run = await CtlRun.OfAsync("schema", name);
        run.Code.ShouldBe(ExitCode.Done);
        System.Text.Json.JsonElement.Parse(run.Out).GetProperty("$id").GetString().ShouldBe("kvd.write/1");
    }

    private static IEnumerable<ToolCommand> Under(ToolCommand command) => command.Subcommands.Cast<ToolCommand>().SelectMany(Under).Prepend(command);

    [TestCase("version")]
    [TestCase("--version")]
    public async Task The_version_needs_no_node(string word) => (await CtlRun.OfAsync(word)).Out.ShouldStartWith("kvctl ");
}
