using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Tool;

/// <summary>`schema NAME`: the JSON Schema of one kind of document.</summary>
internal sealed class SchemaCommand : CtlCommand
{
    private readonly Argument<string> _name = Symbols.Operand("NAME", $"one of: {string.Join(", ", Schemas.Names)}");

    public SchemaCommand() : base("schema", "print the JSON Schema of a --json document", "kvctl schema write")
    {
        _name.CompletionSources.Add([.. Schemas.Names]);
        Arguments.Add(_name);
    }

    public override bool UsesCluster => false;

    public override Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var name = parse.GetRequiredValue(_name);
        var schema = Schemas.Find(name)
            ?? throw new UsageException($"unknown schema '{name}'; the schemas are {string.Join(", ", Schemas.Names)}");
        context.Print(schema);
        return Task.FromResult(ExitCode.Done);
    }
}
