using System.CommandLine;
using System.CommandLine.Help;
using KvStore.Core.Io;
using KvStore.Daemon.Commands.Legacy;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Help;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Membership.Lifecycle;

namespace KvStore.Daemon.Commands;

/// <summary>The verbs of kvd itself.</summary>
internal static class DaemonCommands
{
    private const int ExitUnclassified = 1;
    public const int ExitUsage = 64;
    public const int ExitCorrupt = 70;
    public const int ExitIo = 74;
    public const int ExitReplaced = 75;

    private static readonly Setting[] Flags = [Settings.DataDirectory, Settings.Listen, Settings.Advertise, Settings.Http, Settings.NodeName, Settings.Zone];

    private static readonly HelpSection ExitStatus = new(
        "Exit status",
        [
            new("0", "stopped as it was asked to, or removed from its cluster"),
            new($"{ExitUnclassified}", "out of memory, or a bug in kvd; systemd tries again"),
            new($"{ExitUsage}", "the command line is wrong"),
            new($"{ExitCorrupt}", "the data directory is of a newer release or of data format 0, or it is another node's, or its small files are damaged"),
            new($"{ExitIo}", "disk full, I/O error, no file descriptor at the start, or an address that cannot be listened on yet; systemd tries again"),
            new($"{ExitReplaced}", "the program was replaced; systemd starts the new one"),
            new($"{ConfigException.ExitCode}", "the configuration is wrong, or the directory is a copy of another node's"),
        ]);

    public static int Run(string[] args)
    {
        var root = Tree();
        var parsed = root.Parse(OptionValues.Bind(root, args, out var misused), new ParserConfiguration { ResponseFileTokenReplacer = null });
        if (misused is not null) return Refuse(misused, parsed);
        try
        {
            if (OldOptions.TryAnswer(parsed)) return 0;
            if (parsed.Action is HelpAction || parsed is { CommandResult.Command.Subcommands.Count: > 0, UnmatchedTokens.Count: 0 })
            {
                Console.Out.Write(HelpText.Of((ToolCommand)parsed.CommandResult.Command));
                return 0;
            }

            if (parsed.Errors.Count == 0) return parsed.Invoke(new InvocationConfiguration { EnableDefaultExceptionHandler = false });
        }
        catch (Exception trouble)
        {
            // Output that cannot be written, say: a line and a status, not a stack trace and an abort.
            return ExitCodeOf(trouble);
        }

        return Refuse(CommandLine.Complaint(parsed)!, parsed);
    }

    private static int Refuse(string complaint, ParseResult parsed)
    {
        Console.Error.WriteLine($"kvd: {CommandLine.Printable(complaint, parsed)}");
        Console.Error.WriteLine("See 'kvd help'.");
        return ExitUsage;
    }

    /// <summary>All of kvd's command line.</summary>
    internal static ToolCommand Tree()
    {
        var root = new ToolCommand("kvd", "a distributed key-value store", "kvd dev") { More = [ExitStatus] };
        root.Options.Add(new HelpOption("--help", "-h") { Description = "show help", Recursive = true });
        OldOptions.AddTo(root);
        foreach (var verb in (ToolCommand[])[DefineRun(), DefineDev(), DefineCheckConfig(), DefineStorage(), DefineHelp(root), DefineVersion()]) root.Subcommands.Add(verb);
        return root;
    }

    /// <summary>One line on stderr says what, where and what to do; the exit code says what kind of trouble it is.</summary>
    public static int ExitCodeOf(Exception trouble)
    {
        Console.Error.WriteLine(trouble is OutOfMemoryException
            ? "kvd: out of memory. Give the node 2 GB or more, or lower memtable, block_cache or max_connections"
            : $"kvd: {trouble.Message}");
        return KindOf(trouble);
    }

    /// <summary>Whether the message says all that an operator can use. Anything else is a bug, and needs its place in the code.</summary>
    public static bool IsExplained(Exception trouble) => KindOf(trouble) != ExitUnclassified;

    private static int KindOf(Exception trouble) => trouble switch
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
        ConfiguredVerb("run", "run one node, as the service does", "kvd run --data-dir /tmp/n1 --name n1", RunCommand.Run);

    private static ToolCommand DefineCheckConfig() =>
        ConfiguredVerb("check-config", "print the settings of the service, and where each comes from", "kvd check-config", sources =>
        {
            // Without --config it is the service that is looked at, and systemd gives it variables that this shell does not have.
            if (sources.File is null) sources = sources with { EnvironmentFile = Settings.EnvironmentFile };
            var config = KvdConfig.Load(sources);
            ConfigReport.Write(Console.Out, config);
            foreach (var warning in config.Warnings) Console.Error.WriteLine($"kvd: warning: {warning}");
            return 0;
        });

    /// <summary>A command that takes a configuration file, and flags for the common settings.</summary>
    private static ToolCommand ConfiguredVerb(string name, string description, string example, Func<ConfigSources, int> run)
    {
        var config = new Option<string>("--config") { Description = $"configuration file; default {Settings.DefaultFile} if it exists", HelpName = "FILE" };
        var flags = Flags.ToDictionary(s => s, s => new Option<string>(s.Flag!) { Description = s.Meaning, HelpName = WordOf(s) });
        var verb = new ToolCommand(name, description, example) { config };
        foreach (var flag in flags.Values) verb.Options.Add(flag);
        verb.SetAction(result => run(new ConfigSources
        {
            File = result.GetValue(config),
            Environment = ConfigSources.ProcessEnvironment(),
            Flags = [.. flags.Where(f => result.GetResult(f.Value) is { Implicit: false }).Select(f => KeyValuePair.Create(f.Key.Flag!, result.GetValue(f.Value)!))],
        }));
        return verb;
    }

    private static string WordOf(Setting setting) =>
        setting == Settings.DataDirectory ? "DIR" : setting == Settings.NodeName || setting == Settings.Zone ? "NAME" : "H:P";

    private static ToolCommand DefineDev()
    {
        var nodes = new Option<int>("--nodes") { Description = "how many nodes, at least 3 (default 3)", HelpName = "N", DefaultValueFactory = _ => 3 };
        var directory = new Option<string>("--data-dir") { Description = "where to keep the data (default: a temporary directory, removed at exit)", HelpName = "DIR" };
        var listen = new Option<string>("--listen") { Description = "loopback address of the first node; the others are at the next tens (default 127.0.0.1:7400)", HelpName = "H:P", DefaultValueFactory = _ => "127.0.0.1:7400" };
        var verb = new ToolCommand("dev", "run a whole cluster in one process, for trying and developing", "kvd dev") { nodes, directory, listen };
        verb.SetAction(result => DevCommand.Run(result.GetValue(nodes), result.GetValue(directory), result.GetValue(listen)!));
        return verb;
    }

    private static ToolCommand DefineStorage()
    {
        return new ToolCommand("storage", "inspect the data directory of a stopped node, without changing it", "kvd storage verify /var/lib/kvd")
        {
            Look("inspect", "show what it holds", everything: false),
            Look("verify", "read everything and list what is damaged", everything: true),
            ConvertCommand.Verb(),
        };

        static ToolCommand Look(string name, string description, bool everything)
        {
            var directory = new Argument<string>("DIR") { Description = "what [node] data_dir names" };
            var json = new Option<bool>("--json") { Description = "one JSON document instead of text" };
            var verb = new ToolCommand(name, description, $"kvd storage {name} /var/lib/kvd") { directory, json };
            verb.SetAction(result => StorageCommand.Run(result.GetValue(directory)!, everything, result.GetValue(json)));
            return verb;
        }
    }

    private static ToolCommand DefineHelp(ToolCommand root)
    {
        var command = Parameters.OptionalOperands("COMMAND", HelpRequest.CommandMeaning);
        var manual = Parameters.Flag("--man", "everything, as a manual page: kvd help --man | man -l -");
        var verb = new ToolCommand("help", "explain a command", "kvd help run") { command, manual };
        verb.SetAction(result =>
        {
            Console.Out.Write(HelpRequest.Answer(root, result.GetValue(command) ?? [], result.GetValue(manual)));
            return 0;
        });
        return verb;
    }

    private static ToolCommand DefineVersion()
    {
        var verb = new ToolCommand("version", "print the version", "kvd version");
        verb.SetAction(_ =>
        {
            Console.Out.WriteLine($"kvd {BuildInfo.Version}");
            return 0;
        });
        return verb;
    }
}
