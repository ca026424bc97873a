using System.CommandLine;
using System.CommandLine.Completions;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Help;

namespace KvStore.Daemon.Ctl.Tool;

/// <summary>`help [COMMAND]`: the page of a command, or of all.</summary>
internal sealed class HelpCommand : CtlCommand
{
    private readonly ToolCommand _root;
    private readonly Argument<string[]> _command = Symbols.OptionalOperands("COMMAND", HelpRequest.CommandMeaning);
    private readonly Option<bool> _manual = Symbols.Flag("--man", "print the whole help as a man page: kvctl help --man | man -l -");

    public HelpCommand(ToolCommand root) : base("help", "show help for a command", "kvctl help cluster init")
    {
        _root = root;
        _command.CompletionSources.Add(_ => root.Subcommands.Select(c => new CompletionItem(c.Name)));
        Arguments.Add(_command);
        Options.Add(_manual);
    }

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context.Print(HelpRequest.Answer(_root, parse.GetValue(_command) ?? [], parse.GetValue(_manual)));
        return Task.FromResult(ExitCode.Done);
    }
}
