using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token update`: changes the rights of a token, and keeps its connection string.</summary>
internal sealed class TokenUpdateCommand : AdminCommand
{
    private const string Sample = "sudo kvctl token update shop --prefix {shop}/state/ --read-prefix {shop}/env/";

    private readonly Argument<string> _name = Parameters.Operand("NAME", "name of the token, from 'kvctl token list'");
    private readonly RightsOptions _rights = new("write");
    private readonly Option<bool> _noReadPrefix = Parameters.Flag("--no-read-prefix", "remove all read prefixes");
    private readonly Option<bool> _allKeys =
        Parameters.Flag("--all-keys", "remove all prefixes, so that the role applies to every key");

    public TokenUpdateCommand() : base("update", "change the role or the prefixes of a token", Sample)
    {
        Arguments.Add(_name);
        AddOptions(_rights.Role, _rights.Prefixes, _rights.ReadPrefixes, _noReadPrefix, _allKeys);
        Exclusive(_allKeys, _rights.Prefixes);
        Exclusive(_allKeys, _rights.ReadPrefixes, _noReadPrefix);
    }

    public override string Details =>
        "--prefix and --read-prefix each replace their whole list. What you omit stays, and so does the connection "
        + "string. If the token loses a right, its clients must reconnect.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (!Options.Any(option => parse.GetResult(option) is { Implicit: false }))
            throw new UsageException("name a change, such as --role, --prefix or --read-prefix");
        var interrupted = context.Interrupted;
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, interrupted);
        var seen = survey.Find(parse.GetRequiredValue(_name));
        var kept = parse.GetValue(_allKeys) ? seen with { Prefixes = [], ReadPrefixes = [] }
            : parse.GetValue(_noReadPrefix) ? seen with { ReadPrefixes = [] }
            : seen;
        var wanted = _rights.ApplyTo(kept, parse);
        await RightsOptions.RequireSupportAsync(client, "updates of tokens", interrupted);

        // Even an update without a change is sent, because only the primary knows the newest rights.
        await client.Admin.ChangeAsync(new ChangeRequest.UpdateToken(seen, wanted), cancellation: interrupted);
        var hasSpread = await TokenSurvey.SpreadAsync(
            client, node => node.Tokens.Any(token => token.Name == seen.Name && token.HasRightsOf(wanted)), interrupted);
        if (!hasSpread) context.Say("A node has not learned of the change yet, and may still apply the old rights: see 'kvctl cluster status'.");
        if (survey.Silent.Count > 0)
            context.Say($"{Spoken.And(survey.Silent)} did not respond, and may still apply the old rights.");
        var document = TokenDocument.Json(wanted, use: null, line: null).Flag("changed", !wanted.HasRightsOf(seen));
        context.Print(document, TextOf(seen, wanted));
        return ExitCode.Done;
    }

    private static string TextOf(AccessToken old, AccessToken now) => now.HasRightsOf(old)
        ? $"Nothing has changed: {now.Name} may {RightsOf(now)}\n"
        : $"Old rights: {RightsOf(old)}\nNew rights: {RightsOf(now)}\n"
            + (now.Includes(old) ? "" : $"{now.Name} has lost rights, so its connections close within a second.\n");

    private static string RightsOf(AccessToken token) => TokenText.Rights(token)
        + (token is { Role: AccessRole.Read or AccessRole.Write, Prefixes.Count: 0 } ? " all keys" : "");
}
