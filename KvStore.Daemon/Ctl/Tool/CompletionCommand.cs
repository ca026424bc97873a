using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Completion;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Tool;

/// <summary>`completion SHELL`: prints a completion script.</summary>
internal sealed class CompletionCommand : CtlCommand
{
    private readonly Command _root;
    private readonly Argument<string> _shell = Symbols.Operand("SHELL", "bash, zsh or fish");

    public CompletionCommand(Command root) : base("completion", "print a shell completion script", "kvctl completion bash")
    {
        _root = root;
        _shell.CompletionSources.Add("bash", "zsh", "fish");
        Arguments.Add(_shell);
    }

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context.Print(parse.GetRequiredValue(_shell) switch
        {
            "bash" => BashScript.Write(_root),
            "zsh" => ZshScript.Write(_root),
            "fish" => FishScript.Write(_root),
            var other => throw new UsageException($"'{other}' is not bash, zsh or fish"),
        });
        return Task.FromResult(ExitCode.Done);
    }
}
