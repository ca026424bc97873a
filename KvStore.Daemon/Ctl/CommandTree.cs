using System.CommandLine;
using System.CommandLine.Help;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Help;
using KvStore.Daemon.Ctl.Verbs;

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
        Root = new ToolCommand("kvctl", "read and write data, and look after a kvd cluster", "kvctl put greeting hello\nkvctl get greeting") { More = [ExitCode.Help] };
        Root.Options.Add(new HelpOption("--help", "-h") { Description = "show help", Recursive = true });
        Global.AddTo(Root);
        Add("Data", new PutVerb(), new GetVerb(), new DeleteVerb(), new ScanVerb(), new BatchVerb(), new OutcomeVerb(), new ExportVerb(), new ImportVerb(), Conflicts());
        Add("Cluster", Cluster(), Operations(), Node(), new RepairVerb(), Collection(), Snapshot(), Tokens(), new ExplainVerb(), new TopVerb(), new DoctorVerb(), new CheckVerb(), new BenchVerb());
        Add("This tool", new HelpVerb(Root), new VersionVerb(), new SchemaVerb(), new CompletionVerb(Root));
    }

    public ToolCommand Root { get; }

    public GlobalOptions Global { get; } = new();

    /// <summary>Reads a command line as <see cref="RawArguments"/> prepared it.</summary>
    public ParseResult Parse(string[] arguments) => Root.Parse(arguments, s_configuration);

    private void Add(string heading, params ToolCommand[] commands)
    {
        foreach (var command in commands)
        {
            command.Heading = heading;
            if (command is Verb { KnowsTrace: true }) command.Options.Add(Global.Trace);
            Root.Subcommands.Add(command);
        }
    }

    private static ToolCommand Conflicts() => new("conflicts", "see writes that lost against others, and bring them back", "kvctl conflicts list")
    {
        new ConflictsListVerb(), new ConflictsShowVerb(), new ConflictsRestoreVerb(),
    };

    private static ToolCommand Cluster() => new("cluster", "form the cluster and see how it is", "kvctl cluster status")
    {
        new ClusterInitVerb(), new ClusterJoinVerb(), new ClusterInviteVerb(), new ClusterReplaceVerb(), new ClusterLeaveVerb(), new ClusterRebalanceVerb(), new ClusterRecoverVerb(), AcceptVerb.Acknowledge(), new ClusterRotateKeyVerb(), new ClusterFinalizeVerb(), new ClusterStatusVerb(), new ClusterRingVerb(), new ClusterMembersVerb(),
    };

    private static ToolCommand Node() => new("node", "prepare a node for maintenance", "kvctl node safe-to-stop n3")
    {
        NodeSafetyVerb.Stop(), NodeSafetyVerb.Wipe(), new NodeDrainVerb(), AcceptVerb.Admit(),
    };

    private static ToolCommand Collection() => new("gc", "see what keeps the space of deleted records", "kvctl gc why") { new GcWhyVerb(), new GcForgetVerb() };

    private static ToolCommand Tokens() => new("token", "say who may read and write", "sudo kvctl token list") { new TokenCreateVerb(), new TokenListVerb(), new TokenRotateVerb(), new TokenRevokeVerb() };

    private static ToolCommand Operations() => new("op", "see how changes of the cluster go on, cancel or pause them", "kvctl op list")
    {
        new OpListVerb(), new OpShowVerb(), new OpWaitVerb(), new OpCancelVerb(), new OpPauseVerb(isPause: true), new OpPauseVerb(isPause: false),
    };

    private static ToolCommand Snapshot() => new("snapshot", "save all data into a file, and bring it back", "kvctl snapshot save before-upgrade.snapshot")
    {
        new SnapshotSaveVerb(), SnapshotFileVerb.Info(), SnapshotFileVerb.Verify(), new SnapshotRestoreVerb(),
    };
}
