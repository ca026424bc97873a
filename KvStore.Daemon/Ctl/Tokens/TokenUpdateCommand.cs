using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token update`: changes the rights of a token, and keeps its connection string.</summary>
internal sealed class TokenUpdateCommand : AdminCommand
{
    private const string Sample = "sudo kvctl token update shop --prefix {shop}/state/ --read-prefix {shop}/env/";

    private readonly Argument<string> _name = Symbols.Operand("NAME", "name of the token, from 'kvctl token list'");
    private readonly RightsOptions _rights = new("write");
    private readonly Option<string[]> _addPrefixes =
        Symbols.Repeated("--add-prefix", "PREFIX", "add a prefix, and keep the others");
    private readonly Option<string[]> _addReadPrefixes =
        Symbols.Repeated("--add-read-prefix", "PREFIX", "add a read prefix, and keep the others");
    private readonly Option<bool> _noReadPrefix = Symbols.Flag("--no-read-prefix", "remove all read prefixes");
    private readonly Option<bool> _allKeys =
        Symbols.Flag("--all-keys", "remove all prefixes, so that the role applies to every key");

    public TokenUpdateCommand() : base("update", "change the role or the prefixes of a token", Sample)
    {
        Arguments.Add(_name);
        AddOptions(_rights.Role, _rights.Prefixes, _rights.ReadPrefixes, _addPrefixes, _addReadPrefixes);
        AddOptions(_noReadPrefix, _allKeys, Doubt.Option());
        Exclusive(_allKeys, _rights.Prefixes, _addPrefixes);
        Exclusive(_allKeys, _rights.ReadPrefixes, _addReadPrefixes, _noReadPrefix);
    }

    public override string Details =>
        "--prefix and --read-prefix each replace their whole list. What you omit stays, and so does the connection "
        + "string. If the token loses a right, its clients must reconnect.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        if (!Options.Any(option => option.Name != Doubt.OptionName && parse.GetResult(option) is { Implicit: false }))
            throw new UsageException("name a change, such as --role, --prefix or --read-prefix");
        var interrupted = context.Interrupted;
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, interrupted);
        TokenName.RefuseSecret(parse.GetRequiredValue(_name), survey.Known, KvError.NotFound);
        var seen = survey.Find(parse.GetRequiredValue(_name));
        var kept = parse.GetValue(_allKeys) ? seen with { Prefixes = [], ReadPrefixes = [] }
            : parse.GetValue(_noReadPrefix) ? seen with { ReadPrefixes = [] }
            : seen;
        var wanted = _rights.ApplyTo(WithAdditions(kept, parse), parse);
        await RightsOptions.CheckNewPrefixesAsync(client, wanted, seen, context);
        Doubt.Refuse(DoubtOfSwap(seen, wanted, survey), context);

        // Even an update without a change is sent, because only the primary knows the newest rights.
        await client.Admin.ChangeAsync(new ChangeRequest.UpdateToken(seen, wanted), cancellation: interrupted);
        var hasSpread = await TokenSurvey.SpreadAsync(
            client, node => node.Tokens.Any(token => token.Name == seen.Name && token.HasRightsOf(wanted)), interrupted);
        if (!hasSpread) context.Say("A node has not learned of the change yet, and may still apply the old rights: see 'kvctl cluster status'.");
        if (survey.Silent.Count > 0)
            context.Say($"{Spoken.And(survey.Silent)} did not respond, and may still apply the old rights.");
        if (!wanted.Includes(seen) && context.Settings.Json) context.Say($"kvctl: to undo: {CommandFor(seen)}");
        var document = TokenDocument.Json(wanted, use: null, line: null).Flag("changed", !wanted.HasRightsOf(seen));
        context.Print(document, TextOf(seen, wanted));
        return ExitCode.Done;
    }

    private AccessToken WithAdditions(AccessToken token, ParseResult parse)
    {
        var added = RightsOptions.BytesOf(parse.GetValue(_addPrefixes)) ?? [];
        if (added.Length > 0 && token is { Prefixes.Count: 0, Role: not AccessRole.Monitor })
            throw new UsageException($"the token {token.Name} allows all keys already: --prefix would restrict it");

        // No read prefix may lie within a prefix.
        var stillRead = token.ReadPrefixes.Where(read => !added.Any(prefix => read.Span.StartsWith(prefix.Span)));
        var addedRead = RightsOptions.BytesOf(parse.GetValue(_addReadPrefixes)) ?? [];
        return token with
        {
            Prefixes = [.. token.Prefixes.Union(added, KeyComparer.Instance)],
            ReadPrefixes = [.. stillRead.Union(addedRead, KeyComparer.Instance)],
        };
    }

    /// <summary>A user who names new prefixes for a token in use may have meant to add them.</summary>
    private static Doubt? DoubtOfSwap(AccessToken old, AccessToken wanted, TokenSurvey survey)
    {
        var (before, after) = (old with { Role = AccessRole.Read }, wanted with { Role = AccessRole.Read });
        if (before.Includes(after) || after.Includes(before) || survey.UseOf(old).Connections is not > 0) return null;
        return new Doubt(
            $"the new prefixes would replace those of {old.Name}, which has open connections",
            "To keep the present ones, use --add-prefix or --add-read-prefix", "take them from its clients");
    }

    /// <summary>Returns the update that gives exactly these rights, whatever the token has then.</summary>
    private static string CommandFor(AccessToken token) =>
        $"sudo kvctl token update {token.Name} --role {TokenText.WordOf(token.Role)}"
        + string.Concat(token.Prefixes.Select(prefix => OptionText("--prefix", prefix.Span)))
        + string.Concat(token.ReadPrefixes.Select(prefix => OptionText("--read-prefix", prefix.Span)))
        + (token.Prefixes.Count == 0 ? " --all-keys" : token.ReadPrefixes.Count == 0 ? " --no-read-prefix" : "")
        + $" {Doubt.OptionName}";

    /// <summary>This command has no --key-base64, so special bytes need the shell's escapes.</summary>
    private static string OptionText(string name, ReadOnlySpan<byte> prefix)
    {
        var text = EscapedText.Reversible(prefix).Replace("'", @"\x27", StringComparison.Ordinal);
        var quoted = text.Contains('\\') ? $"$'{text}'" : $"'{text}'";
        return text.StartsWith('-') ? $" {name}={quoted}" : $" {name} {quoted}";
    }

    private static string TextOf(AccessToken old, AccessToken now) => now.HasRightsOf(old)
        ? $"Nothing has changed: {now.Name} may {TokenText.Scope(now)}\n"
        : $"Old rights: {TokenText.Scope(old)}\nNew rights: {TokenText.Scope(now)}\n"
            + (now.Includes(old) ? "" : $"{now.Name} has lost rights, so its connections close within a second.\n"
                + $"To undo: {CommandFor(old)}\n");
}
