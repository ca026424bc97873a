using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Completion;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Tool;

/// <summary>`completion SHELL`: prints a completion script.</summary>
internal sealed class CompletionCommand : CtlCommand
{
    private readonly Argument<string> _shell = Symbols.Operand("SHELL", "bash, zsh or fish");

    public CompletionCommand() : base("completion", "print a shell completion script", "kvctl completion bash")
    {
        _shell.CompletionSources.Add("bash", "zsh", "fish");
        Arguments.Add(_shell);
    }

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context.Print(parse.GetRequiredValue(_shell) switch
        {
            "bash" => CompletionScripts.Bash,
            "zsh" => CompletionScripts.Zsh,
            "fish" => CompletionScripts.Fish,
            var other => throw new UsageException($"'{other}' is not bash, zsh or fish"),
        });
        return Task.FromResult(ExitCode.Done);
    }
}
