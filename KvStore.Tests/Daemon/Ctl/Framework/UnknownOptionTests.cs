using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;
using Command = System.CommandLine.Command;

namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>Options and variables that a command does not know or use.</summary>
internal sealed class UnknownOptionTests
{
    [Test]
    public void An_unknown_option_of_any_command_is_the_only_error()
    {
        foreach (var (path, command) in Commands(new CommandTree().Root, []))
        {
            var arguments = Enumerable.Repeat("1", command.Arguments.Count).ToList();
            for (var place = 0; place <= arguments.Count; place++)
            {
                string[] words = [.. path, .. arguments[..place], "--zzzzzz", "P", .. arguments[place..]];
                var complaint = CommandLine.Complaint(new CommandTree().Parse(words)).ShouldNotBeNull();
                complaint.ShouldMatch("^unknown option '--zzzzzz'(; put -- [^;]*)?$", string.Join(' ', words));
            }
        }
    }

    [TestCase("explain --prefix P", "unknown option '--prefix'")]
    [TestCase("put k v w --zzzzzz --yyyyyy", "unknown option '--zzzzzz'")]
    [TestCase("op wait --jsn", "unknown option '--jsn'; did you mean '--json'?")]
    [TestCase("lock k ls -l", "unknown argument 'ls'; put -- before the command to run")]
    [TestCase("frobnicate --zzzzzz", "unknown command 'frobnicate'")]
    public void The_first_cause_is_named(string line, string complaint) =>
        CommandLine.Complaint(new CommandTree().Parse(line.Split(' '))).ShouldBe(complaint);

    /// <summary>It only reads the settings, and connects to nothing.</summary>
    [TestCase("/srv/a.sock", "", "/srv/a.sock")]
    [TestCase("./a.sock", "", "./a.sock")]
    [TestCase("host1:7400, /srv/a.sock,/srv/b.sock", "", "/srv/a.sock,/srv/b.sock")]
    [TestCase("/srv/a.sock", "--endpoints=/srv/b.sock", "/srv/b.sock")]
    public void Each_command_for_the_local_node_takes_a_socket_from_the_variable(string value, string option, string used)
    {
        var tree = new CommandTree();
        var environment = new Dictionary<string, string> { ["KVCTL_ENDPOINTS"] = value, ["KVCTL_TOKEN_FILE"] = "/none" };
        var local = (
            from found in Commands(tree.Root, [])
            let parse = tree.Parse([.. found.Path.Append(option).Where(word => word.Length > 0)])
            where ((CtlCommand)found.Command).IsForOwnNode(parse)
            select tree.Global.Read(parse, name => environment.GetValueOrDefault(name), isForOwnNode: true)).ToList();
        local.Count.ShouldBeGreaterThan(11);
        foreach (var settings in local)
            (string.Join(',', settings.Endpoints), settings.IgnoredVariable).ShouldBe((used, null));
    }

    [Test]
    public void An_empty_or_invalid_socket_does_not_silently_lead_to_the_local_node()
    {
        var tree = new CommandTree();
        Should.Throw<UsageException>(() => Read("")).Message.ShouldStartWith("KVCTL_ENDPOINTS is set but empty");
        Should.Throw<UsageException>(() => Read($"/{new string('a', 5_000)}")).Message.ShouldStartWith("KVCTL_ENDPOINTS");

        GlobalOptions.Settings Read(string value) => tree.Global.Read(
            tree.Parse(["token", "list"]), name => name == "KVCTL_ENDPOINTS" ? value : null, isForOwnNode: true);
    }

    private static IEnumerable<(string[] Path, Command Command)> Commands(Command command, string[] path) =>
        command is CtlCommand
            ? [(path, command)]
            : command.Subcommands.SelectMany(child => Commands(child, [.. path, child.Name]));
}
