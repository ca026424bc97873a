using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Tokens;

/// <summary>`token create`: creates an access token for a secured cluster.</summary>
internal sealed class TokenCreateCommand : OrderCommand
{
    private readonly Argument<string> _name =
        Parameters.Operand("NAME", "name of the token, such as the service that uses it; the name 'anybody' grants access to clients without a token");
    private readonly Option<AccessRole> _role =
        Parameters.Word("--role", "ROLE", "monitor (status only), read or write; each role includes those before it (default write)", "monitor, read or write",
        (string word, out AccessRole role) => Enum.TryParse(word, ignoreCase: true, out role) && TokenDocument.WordOf(role) == word, AccessRole.Write);
    private readonly Option<string[]> _prefixes = Parameters.Repeated("--prefix", "PREFIX", "restrict the token to keys with this prefix");
    private readonly Option<TimeSpan?> _expires = Parameters.Duration("--expires", "expire the token after this duration");

    public TokenCreateCommand() : base("create", "create a token and print its connection string", "sudo kvctl token create shop --prefix shop/")
    {
        Arguments.Add(_name);
        _role.CompletionSources.Clear();
        _role.CompletionSources.Add([.. Enum.GetValues<AccessRole>().Select(TokenDocument.WordOf)]);
        foreach (Option option in (Option[])[_role, _prefixes, _expires]) Options.Add(option);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (parse.GetValue(_role) == AccessRole.Monitor && parse.GetValue(_prefixes) is [_, ..])
            throw new UsageException("--prefix needs the role read or write, because a monitor reads no keys");
        await using var client = await context.ConnectAsync();
        var known = await client.Admin.TokensAsync(cancellation: context.Interrupted);
        var name = parse.GetRequiredValue(_name);
        if (known.Tokens.Any(token => token.Name == name))
            throw new KvException(KvError.InvalidRequest, $"a token named {name} already exists", Outcome.NotApplied) { Advice = AdviceForExisting(name) };
        if (parse.GetValue(_expires) is not null && client.ClusterTimeMs == 0)
            throw new KvException(KvError.Unavailable, "the node does not know the cluster time yet", Outcome.NotApplied) { Advice = "try again in a moment" };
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
        ? $"to change what it allows, first run 'sudo kvctl token revoke {name}'; that disconnects all clients without a token"
        : $"'sudo kvctl token rotate {name}' prints a new connection string, and the old one keeps working. For other permissions, use another name";

    /// <summary>Creates the anonymous token. It has no secret, so there is no connection string to print.</summary>
    private static async Task AdmitAnybodyAsync(CtlContext context, KvClient client, AccessToken token, bool wasOpen)
    {
        await client.Admin.ChangeAsync(new ChangeRequest.Admit(token), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.Tokens.Any(other => other.Name == AccessToken.Anybody), context.Interrupted);
        if (wasOpen)
        {
            context.Say(
                "Members now use TLS. The cluster key was sent unencrypted before, so rotate it: run 'sudo kvctl cluster rotate-key', "
                + "and then again with --finish.");
        }

        context.Print(
            TokenDocument.Json(token, use: null, line: null),
            $"Clients without a token may now {TokenDocument.WordOf(token.Role)}{TokenDocument.KeysOf(token)}. To undo, "
            + $"run 'sudo kvctl token revoke {token.Name}'.\n");
    }
}
