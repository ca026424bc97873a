using System.CommandLine;
using System.CommandLine.Help;
using KvStore.Core.Io;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Input;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Commands;

/// <summary>The commands of kvd itself.</summary>
internal static class DaemonCommands
{
    private const int ExitUnclassified = 1;
    public const int ExitUsage = 64;
    public const int ExitCorrupt = 70;
    public const int ExitIo = 74;
    public const int ExitReplaced = 75;

    private static readonly Setting[] Flags =
        [Settings.DataDirectory, Settings.Listen, Settings.Advertise, Settings.Http, Settings.Api, Settings.Etcd, Settings.NodeName, Settings.Zone];

    private static readonly HelpSection ExitStatus = new(
        "Exit status",
        [
            new("0", "clean shutdown, or the node was removed from its cluster"),
            new($"{ExitUnclassified}", "out of memory, or a bug in kvd; systemd restarts kvd"),
            new($"{ExitUsage}", "invalid command line"),
            new(
                $"{ExitCorrupt}",
                "unusable data directory: written by a newer release, in data format 0, owned by another node, or with corrupt metadata files"),
            new($"{ExitIo}", "disk full, I/O error, out of file descriptors at startup, or cannot bind an address; systemd restarts kvd"),
            new($"{ExitReplaced}", "the binary was replaced; systemd starts the new one"),
            new($"{ConfigException.ExitCode}", "invalid configuration, or the data directory is a clone of another node's"),
        ]);

    public static int Run(string[] args)
    {
        Console.SetError(new MaskingWriter(Console.Error));
        if (args is ["--version"]) args = ["version"];
        var root = Tree();
        var parsed = root.Parse(OptionValues.Bind(root, args, out var misused), new ParserConfiguration { ResponseFileTokenReplacer = null });
        if (misused is not null) return Refuse(misused, parsed);
        try
        {
            if (parsed.Action is HelpAction || parsed is { CommandResult.Command.Subcommands.Count: > 0, UnmatchedTokens.Count: 0 })
            {
                Console.Out.Write(HelpText.Of((ToolCommand)parsed.CommandResult.Command));
                return 0;
            }

            if (parsed.Errors.Count == 0) return parsed.Invoke(new InvocationConfiguration { EnableDefaultExceptionHandler = false });
        }
        catch (Exception failure)
        {
            // A failure such as unwritable output must end with one line and a status, not with a stack trace and an abort.
            return ExitCodeOf(failure);
        }

        return Refuse(CommandLine.Complaint(parsed)!, parsed);
    }

    private static int Refuse(string error, ParseResult parsed)
    {
        Console.Error.WriteLine($"kvd: {CommandLine.Printable(error, parsed)}");
        Console.Error.WriteLine("See 'kvd help'.");
        return ExitUsage;
    }

    /// <summary>All of kvd's command line.</summary>
    internal static ToolCommand Tree()
    {
        var root = new ToolCommand("kvd", "a distributed key-value store", "kvd dev") { More = [ExitStatus] };
        root.Options.Add(new HelpOption("--help", "-h") { Description = "show help", Recursive = true });
        foreach (var command in (ToolCommand[])[DefineRun(), DefineDev(), DefineCheckConfig(), DefineStorage(), DefineHelp(root), DefineVersion()])
            root.Subcommands.Add(command);
        return root;
    }

    /// <summary>One line on stderr says what, where and what to do; the exit code says what kind of failure it is.</summary>
    public static int ExitCodeOf(Exception failure)
    {
        Console.Error.WriteLine(failure is OutOfMemoryException
            ? "kvd: out of memory. Give the node 2 GB or more, or lower memtable, block_cache or max_connections"
            : $"kvd: {failure.Message}");
        return KindOf(failure);
    }

    /// <summary>Whether the message says all that an operator can use. Anything else is a bug, and needs a stack trace.</summary>
    public static bool IsExplained(Exception failure) => KindOf(failure) != ExitUnclassified;

    private static int KindOf(Exception failure) => failure switch
    {
        Core.Node.RemovedException => 0,
        ProgramReplacedException => ExitReplaced,
        UsageException => ExitUsage,
        ConfigException or Core.Node.ClonedDirectoryException => ConfigException.ExitCode,
        KvdStartException or CorruptionException or NewerReleaseException or Core.Storage.Wal.WalRefusedException => ExitCorrupt,
        AddressException or IOException => ExitIo,
        _ => ExitUnclassified,
    };

    private static ToolCommand DefineRun() =>
        ConfiguredCommand("run", "run a node in the foreground, as the systemd service does", "kvd run --data-dir /tmp/n1 --name n1", RunCommand.Run);

    private static ToolCommand DefineCheckConfig() =>
        ConfiguredCommand("check-config", "validate the configuration, and print each setting with its source", "kvd check-config", sources =>
        {
            // Without --config, the command checks the service, to which systemd passes variables that this shell does not have.
            if (sources.File is null) sources = sources with { EnvironmentFile = Settings.EnvironmentFile };
            var config = KvdConfig.Load(sources);
            string[] warnings = [.. config.Warnings, .. CertificateFiles.WarningsOf(config)];
            if (config.Cluster is { SecretPath: var secret } && SecretFile.ProblemOf(secret) is { } problem)
                warnings = [.. warnings, $"{problem}. Only an empty node reads it"];
            UpgradeGuard.Check(config);
            ConfigReport.Write(Console.Out, config);
            foreach (var warning in warnings) Console.Error.WriteLine($"kvd: warning: {warning}");
            return 0;
        });

    /// <summary>A command that takes a configuration file, and flags for the common settings.</summary>
    private static ToolCommand ConfiguredCommand(string name, string description, string example, Func<ConfigSources, int> run)
    {
        var config = new Option<string>("--config") { Description = $"configuration file (default {Settings.DefaultFile}, if it exists)", HelpName = "FILE" };
        var flags = Flags.ToDictionary(s => s, s => new Option<string>(s.Flag!) { Description = s.Meaning, HelpName = WordOf(s) });
        var command = new ToolCommand(name, description, example) { config };
        foreach (var flag in flags.Values) command.Options.Add(flag);
        command.SetAction(result => run(new ConfigSources
        {
            File = result.GetValue(config),
            Environment = ConfigSources.ProcessEnvironment(),
            Flags = [.. flags
                .Where(f => result.GetResult(f.Value) is { Implicit: false })
                .Select(f => KeyValuePair.Create(f.Key.Flag!, result.GetValue(f.Value)!))],
        }));
        return command;
    }

    private static string WordOf(Setting setting) =>
        setting == Settings.DataDirectory ? "DIR" : setting == Settings.NodeName || setting == Settings.Zone ? "NAME" : "H:P";

    private static ToolCommand DefineDev()
    {
        var nodes = new Option<int>("--nodes") { Description = "number of nodes, at least 3 (default 3)", HelpName = "N", DefaultValueFactory = _ => 3 };
        var directory = new Option<string>("--data-dir") { Description = "data directory (default: a temporary directory, removed at exit)", HelpName = "DIR" };
        var listen = new Option<string>("--listen")
        {
            Description = "address of the first node; each further node adds 10 to the port. Port 0 takes free ports (default 127.0.0.1:7400)",
            HelpName = "H:P",
            DefaultValueFactory = _ => "127.0.0.1:7400",
        };
        var insecure = Symbols.Flag("--insecure", "allow an address other than loopback, although the cluster has no TLS and no tokens");
        var json = Symbols.Flag("--json", "when the cluster is ready, print its endpoints as one line of JSON, for test fixtures");
        var etcd = Symbols.Flag("--etcd", "also serve etcd's API, on each node's port plus 3");
        var command = new ToolCommand("dev", "run a local development cluster in one process", "kvd dev\nkvd dev --listen 127.0.0.1:0 --json")
        {
            nodes, directory, listen, insecure, etcd, json,
        };
        command.SetAction(result => DevCommand.Run(
            result.GetValue(nodes), result.GetValue(directory), result.GetValue(listen)!, result.GetValue(insecure), result.GetValue(json),
            result.GetValue(etcd)));
        return command;
    }

    private static ToolCommand DefineStorage()
    {
        return new ToolCommand("storage", "examine the data directory of a stopped node, read-only", "kvd storage verify /var/lib/kvd")
        {
            Inspection("inspect", "show a stopped node's partitions, tables and WAL", everything: false),
            Inspection("verify", "read all files of a stopped node, and list corruption", everything: true),
            ConvertCommand.Define(),
        };

        static ToolCommand Inspection(string name, string description, bool everything)
        {
            var directory = new Argument<string>("DIR") { Description = "the data directory (setting node.data_dir)" };
            var json = new Option<bool>("--json") { Description = "print a JSON document instead of text" };
            var command = new ToolCommand(name, description, $"kvd storage {name} /var/lib/kvd") { directory, json };
            command.SetAction(result => StorageCommand.Run(result.GetValue(directory)!, everything, result.GetValue(json)));
            return command;
        }
    }

    private static ToolCommand DefineHelp(ToolCommand root)
    {
        var topic = Symbols.OptionalOperands("COMMAND", HelpRequest.CommandMeaning);
        var manual = Symbols.Flag("--man", "print the whole help as a man page: kvd help --man | man -l -");
        var command = new ToolCommand("help", "show help for a command", "kvd help run") { topic, manual };
        command.SetAction(result =>
        {
            Console.Out.Write(HelpRequest.Answer(root, result.GetValue(topic) ?? [], result.GetValue(manual)));
            return 0;
        });
        return command;
    }

    private static ToolCommand DefineVersion()
    {
        var command = new ToolCommand("version", "print the version", "kvd version");
        command.SetAction(_ =>
        {
            Console.Out.WriteLine($"kvd {BuildInfo.Version}");
            return 0;
        });
        return command;
    }
}
