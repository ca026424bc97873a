using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Ctl.Tokens.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>`token rotate`: issues a new secret for a token. The old one stays valid until the operator passes --finish.</summary>
internal sealed class TokenRotateCommand : AdminCommand
{
    private readonly Argument<string> _name = Symbols.Operand("NAME", "name of the token, from 'kvctl token list'");
    private readonly Option<bool> _finish = Symbols.Flag("--finish", "retire the old secret, once all clients have the new connection string");
    private readonly Option<bool> _force = Symbols.Flag(
        "--force", "with --finish: proceed even if clients still use the old secret; without --finish: reissue the new connection string if you lost it");

    private readonly Option<TimeSpan?> _expires = Symbols.Duration("--expires", "expire the token after this duration, instead of at its present date");

    public TokenRotateCommand() : base("rotate", "issue a new secret for a token", "sudo kvctl token rotate shop")
    {
        Arguments.Add(_name);
        AddOptions(_expires, _finish, _force);
        Exclusive(_expires, _finish);
    }

    public override string Details => "Prints a new connection string. The old one stays valid until you repeat the command with --finish.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        TokenName.RefuseSecret(parse.GetRequiredValue(_name), survey.Known, KvError.NotFound);
        var token = survey.Find(parse.GetRequiredValue(_name));
        if (token.Name == AccessToken.Anybody) throw new KvException(KvError.InvalidRequest, "the token anybody has no secret", Outcome.NotApplied);
        var nowMs = survey.Known.TimeMs;
        var hasExpired = token.EndsMs != 0 && token.EndsMs <= nowMs;
        if (hasExpired && parse.GetValue(_expires) is null)
            throw new KvException(KvError.ConditionFailed, $"the token {token.Name} expired at {EndOf(token)}", Outcome.NotApplied)
            {
                Advice = $"'sudo kvctl token rotate {token.Name} --expires 90d' issues a new connection string",
            };

        if (token.IsBeingReplaced && !hasExpired && !parse.GetValue(_finish) && !parse.GetValue(_force))
            throw new KvException(KvError.ConditionFailed, $"{token.Name} is already being rotated", Outcome.NotApplied)
            {
                Advice = $"when all clients have the new connection string, run 'sudo kvctl token rotate {token.Name} --finish'. If it is lost, "
                    + "--force issues a replacement",
            };
        if (parse.GetValue(_finish)) await FinishAsync(context, client, survey, token, parse.GetValue(_force));
        else await IssueAsync(context, client, token, parse.GetValue(_expires), hasExpired, nowMs);
        return ExitCode.Done;
    }

    private static string EndOf(AccessToken token) => DocumentWriter.MomentText((long)token.EndsMs);

    private static async Task IssueAsync(
        CtlContext context, KvClient client, AccessToken token, TimeSpan? lifetime, bool hasExpired, ulong nowMs)
    {
        // A new expiry must not make an expired secret valid again.
        var secret = TokenLine.DrawSecret();
        var hash = AccessToken.HashOf(secret);
        var rotated = hasExpired ? token with { Hash = hash, NextHash = default } : token with { NextHash = hash };
        if (lifetime is { } duration) rotated = rotated with { EndsMs = TokenLine.EndOf(duration, nowMs) };
        var line = await TokenLine.IssueAsync(context, client, rotated, secret, token.Secrets);
        TokenLine.PrintOnce(context, TokenDocument.Json(rotated, use: null, line), line);
        if (context.Settings.Json) return;
        context.Say(hasExpired
            ? "The old connection string has expired, and stays invalid."
            : $"The old connection string stays valid until 'sudo kvctl token rotate {token.Name} --finish'.");
        if (lifetime is not null) context.Say($"The token now expires at {EndOf(rotated)}.");
        else if (token.EndsMs != 0) context.Say($"The token still expires at {EndOf(token)}. To change that, repeat with --force and --expires.");
    }

    private static async Task FinishAsync(CtlContext context, KvClient client, TokenSurvey survey, AccessToken token, bool isForced)
    {
        if (!token.IsBeingReplaced)
        {
            throw new KvException(KvError.InvalidRequest, $"{token.Name} is not being rotated", Outcome.NotApplied)
            {
                Advice = $"'sudo kvctl token rotate {token.Name}' starts a rotation",
            };
        }

        if (!isForced) survey.RequireNoOutdated([token]);
        var next = token.Replaced();
        await client.Admin.ChangeAsync(new ChangeRequest.Admit(next, token.Secrets), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => !known.Tokens.Any(other => other.Name == token.Name && other.IsBeingReplaced), context.Interrupted);
        context.Print(TokenDocument.Json(next, survey.UseOf(next), line: null), $"Only the new connection string of {token.Name} is valid now.\n");
    }
}
