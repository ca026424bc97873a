using System.CommandLine;
using System.CommandLine.Help;
using KvStore.Daemon.Ctl.Backup;
using KvStore.Daemon.Ctl.Cluster;
using KvStore.Daemon.Ctl.Cluster.Operations;
using KvStore.Daemon.Ctl.Data;
using KvStore.Daemon.Ctl.Diagnose;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;
using KvStore.Daemon.Ctl.History;
using KvStore.Daemon.Ctl.Services;
using KvStore.Daemon.Ctl.Services.Exec;
using KvStore.Daemon.Ctl.Services.Watching;
using KvStore.Daemon.Ctl.Tokens;
using KvStore.Daemon.Ctl.Tool;

namespace KvStore.Daemon.Ctl;

/// <summary>All of kvctl's command line. What is not listed here does not exist, neither in the help nor in the completions.</summary>
internal sealed class CommandTree
{
    private static readonly ParserConfiguration s_configuration = new()
    {
        // `@FILE` names the source of a value; the library would replace it by the words in the file.
        ResponseFileTokenReplacer = null,
        EnablePosixBundling = false,
    };

    public CommandTree()
    {
        // Not a RootCommand: that one is named after the executable, which may be kvd, and brings options of its own.
        Root = new ToolCommand("kvctl", "read and write data, and manage a kvd cluster", "kvctl put greeting hello\nkvctl get greeting")
        {
            More = [ExitCode.Help],
        };
        Root.Options.Add(new HelpOption("--help", "-h") { Description = "show help", Recursive = true });
        Global.AddTo(Root);
        Add(
            HelpHeading.Data, new PutCommand(), new GetCommand(), new DeleteCommand(), new AddCommand(),
            new ExpireCommand(), new ScanCommand(), new BatchCommand(), new OutcomeCommand(), new ExportCommand(),
            new ImportCommand(), new SyncCommand(), new CopyCommand(), new EditCommand(), History(), new UndoCommand(),
            new RollbackCommand(), Conflicts());
        Add(
            HelpHeading.Services, new ExecCommand(), new WatchCommand(), new ServicesCommand(), new LockCommand(),
            new RegisterCommand(), new RunOnceCommand());
        Add(HelpHeading.Cluster, Cluster(), Operations(), Node());
        Add(HelpHeading.Backups, Snapshot());
        Add(HelpHeading.Tokens, Tokens());
        Add(
            HelpHeading.Diagnosis, new ExplainCommand(), new TopCommand(), new DuCommand(), new LeasesCommand(),
            new DoctorCommand(), new CheckCommand(), new BenchCommand(), new RepairCommand(), Gc());
        Add(
            HelpHeading.Other, new HelpCommand(Root), new VersionCommand(), new SchemaCommand(),
            new CompletionCommand());
    }

    /// <summary>The commands that kvctl lists without arguments, and for --help.</summary>
    public static string[] Everyday =>
    [
        "put", "get", "delete", "scan", "export", "import", "sync", "history show", "undo", "exec", "watch", "services",
        "lock", "cluster init", "cluster join", "cluster status", "snapshot save", "snapshot restore", "token create",
        "doctor",
    ];

    public ToolCommand Root { get; }

    public GlobalOptions Global { get; } = new();

    /// <summary>Reads a command line as <see cref="RawArguments"/> prepared it.</summary>
    public ParseResult Parse(string[] arguments) => Root.Parse(arguments, s_configuration);

    private void Add(HelpHeading heading, params ToolCommand[] commands)
    {
        foreach (var command in commands)
        {
            command.Heading = heading;
            if (command is CtlCommand { KnowsTrace: true }) command.Options.Add(Global.Trace);
            Root.Subcommands.Add(command);
        }
    }

    private static ToolCommand Emergency(ToolCommand command)
    {
        command.Heading = HelpHeading.Emergencies;
        return command;
    }

    private static ToolCommand History() => new("history", "record and show who changed keys", "kvctl history show '{shop}/env/PORT'")
    {
        new HistoryShowCommand(), new HistoryListCommand(), new HistoryEnableCommand(), new HistoryDisableCommand(), new HistoryPurgeCommand(),
    };

    private static ToolCommand Conflicts() => new("conflicts", "inspect and restore fast writes discarded in conflicts", "kvctl conflicts list")
    {
        new ConflictsListCommand(), new ConflictsShowCommand(), new ConflictsRestoreCommand(), new ConflictsDeleteCommand(),
    };

    private static ToolCommand Cluster() => new("cluster", "bootstrap, resize and inspect the cluster", "kvctl cluster status")
    {
        new ClusterInitCommand(), new ClusterJoinCommand(), new ClusterInviteCommand(), new ClusterReplaceCommand(), new ClusterLeaveCommand(),
        new ClusterRebalanceCommand(), Emergency(new ClusterRebuildCommand()), Emergency(new ClusterRecoverCommand()),
        Emergency(AcceptCommand.Acknowledge()), new ClusterRotateKeyCommand(), new ClusterFinalizeCommand(),
        new ClusterStatusCommand(), new ClusterRingCommand(), new ClusterMembersCommand(), new ClusterCaCommand(), new ClusterNewSecretCommand(),
        new ClusterSecretCommand(),
    };

    private static ToolCommand Node() => new("node", "prepare a node for maintenance", "kvctl node safe-to-stop n3")
    {
        NodeSafetyCommand.Stop(), NodeSafetyCommand.Wipe(), new NodeDrainCommand(), Emergency(AcceptCommand.Admit()),
    };

    private static ToolCommand Gc() => new("gc", "inspect the garbage collection of tombstones", "kvctl gc why")
    {
        new GcWhyCommand(), Emergency(new GcForgetCommand()),
    };

    private static ToolCommand Tokens() => new("token", "manage client access tokens", "sudo kvctl token list")
    {
        new TokenCreateCommand(),
        new TokenDeriveCommand(),
        new TokenListCommand(),
        new TokenUpdateCommand(),
        new TokenRotateCommand(),
        new TokenRevokeCommand(),
    };

    private static ToolCommand Operations() => new("op", "track, cancel or pause membership and rebalance operations", "kvctl op list")
    {
        new OpListCommand(), new OpShowCommand(), new OpWaitCommand(), new OpCancelCommand(), new OpPauseCommand(isPause: true),
        new OpPauseCommand(isPause: false),
    };

    private static ToolCommand Snapshot() => new("snapshot", "back up and restore the cluster's data", "kvctl snapshot save before-upgrade.snapshot")
    {
        new SnapshotSaveCommand(), SnapshotFileCommand.Info(), SnapshotFileCommand.Verify(), new SnapshotRestoreCommand(), new SnapshotExportCommand(),
        new SnapshotDrillCommand(), new SnapshotListCommand(), new SnapshotCopyCommand(), new SnapshotAutoCommand(),
    };
}
