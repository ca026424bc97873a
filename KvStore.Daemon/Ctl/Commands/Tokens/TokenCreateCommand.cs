using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Tokens;

/// <summary>`token create`: lets clients into a secured cluster.</summary>
internal sealed class TokenCreateCommand : OrderCommand
{
    private readonly Argument<string> _name = Parameters.Operand("NAME", "for whom it is, such as the name of a service; anybody: for who has no token");
    private readonly Option<AccessRole> _role = Parameters.Word("--role", "ROLE", "monitor, read or write: each allows what those before it allow, too (default write)", "monitor, read or write",
        (string word, out AccessRole role) => Enum.TryParse(word, ignoreCase: true, out role) && TokenDocument.WordOf(role) == word, AccessRole.Write);
    private readonly Option<string[]> _prefixes = Parameters.Repeated("--prefix", "PREFIX", "it allows only keys that begin with this");
    private readonly Option<TimeSpan?> _expires = Parameters.Duration("--expires", "it ends after this time");

    public TokenCreateCommand() : base("create", "let a client in: prints all that it needs, in one line", "sudo kvctl token create shop --prefix shop/")
    {
        Arguments.Add(_name);
        _role.CompletionSources.Clear();
        _role.CompletionSources.Add([.. Enum.GetValues<AccessRole>().Select(TokenDocument.WordOf)]);
        foreach (Option option in (Option[])[_role, _prefixes, _expires]) Options.Add(option);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_role) == AccessRole.Monitor && parse.GetValue(_prefixes) is [_, ..]) throw new UsageException("--prefix needs the role read or write, because a monitor reads no keys");
        await using var client = await context.ConnectAsync();
        var known = await client.TokensAsync(cancellation: context.Interrupted);
        var name = parse.GetRequiredValue(_name);
        if (known.Tokens.Any(token => token.Name == name))
            throw new KvException(KvError.InvalidRequest, $"there is a token called {name} already", Outcome.NotApplied) { Advice = AdviceForExisting(name) };
        if (parse.GetValue(_expires) is not null && client.ClusterTimeMs == 0) throw new KvException(KvError.Unavailable, "the node does not know yet which clocks are right", Outcome.NotApplied) { Advice = "try again in a moment" };
        AccessToken With(ReadOnlyMemory<byte> hash) => new(name, parse.GetValue(_role))
        {
            Prefixes = [.. parse.GetValue(_prefixes)!.Select(prefix => (ReadOnlyMemory<byte>)RawArguments.ToBytes(prefix))],
            Hash = hash,
            EndsMs = parse.GetValue(_expires) is { } life ? client.ClusterTimeMs + (ulong)life.TotalMilliseconds : 0,
        };
        if (name == AccessToken.Anybody) await AdmitAnybodyAsync(context, client, With(AccessToken.HashOf([])), wasOpen: !known.IsSecured);
        else await TokenLine.PrintAsync(context, client, With);
        return ExitCode.Done;
    }

    /// <summary>The token for callers without a secret has none to rotate.</summary>
    private static string AdviceForExisting(string name) => name == AccessToken.Anybody
        ? $"to change what it allows, first type 'sudo kvctl token revoke {name}'; that disconnects all clients without a token"
        : $"'sudo kvctl token rotate {name}' prints a new connection string, and the old one keeps working. For other rights, take another name";

    /// <summary>Nobody has to know a secret for it, so there is nothing to hand out.</summary>
    private static async Task AdmitAnybodyAsync(CtlContext context, KvClient client, AccessToken token, bool wasOpen)
    {
        await client.ChangeAsync(new ChangeRequest.Admit(token), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.Tokens.Any(other => other.Name == AccessToken.Anybody), context.Interrupted);
        if (wasOpen) context.Say("Members encrypt from now on. The key of the cluster went over the network in the clear before, so change it: 'sudo kvctl cluster rotate-key', and then the same with --finish.");
        context.Print(TokenDocument.Json(token, use: null, line: null), $"Whoever reaches a node, and has no token, may now {TokenDocument.WordOf(token.Role)}{TokenDocument.KeysOf(token)}. To end that: 'sudo kvctl token revoke {token.Name}'.\n");
    }
}
