using KvStore.Core.Health;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>Adds one token of a snapshot to a cluster. It writes no record, and replaces no token.</summary>
internal sealed class TokenRestore(KvClient client, RestorePoint snapshot, CtlContext context, bool isPlan)
{
    /// <exception cref="KvException">The snapshot has no such token for this cluster, or its name is taken.</exception>
    public async Task<int> RunAsync(string name)
    {
        var token = Find(name);
        var interrupted = context.Interrupted;
        var known = await client.Admin.TokensAsync(cancellation: interrupted);
        var unchanged = new ChangeReply { Version = client.KnownTopology!.Version };
        if (known.Tokens.FirstOrDefault(other => other.Name == name) is { } present)
        {
            if (!present.Secrets.Span.SequenceEqual(token.Secrets.Span))
            {
                throw Refusal(
                    KvError.ConditionFailed,
                    $"the cluster has a token {name} with another secret",
                    $"'sudo kvctl token rotate {name}' prints a new connection string");
            }

            return Print(unchanged, isChanged: false, $"The cluster has the token {name}, so nothing has changed.\n");
        }

        var change = new ChangeRequest.Admit(token);
        if (await IsRevokedAsync(change, client, context))
        {
            throw Refusal(
                AccessToken.SecretRevoked,
                $"the saved secret of the token {name} was revoked, and stays invalid",
                $"'sudo kvctl token create {name}' issues a new one. The token could {TokenText.Scope(token)}");
        }

        var hasExpired = token.EndsMs != 0 && token.EndsMs <= known.TimeMs;
        var details = DetailsOf(change.Token, hasExpired);
        if (context.Settings.Json) context.Say(details.TrimEnd());
        if (isPlan) return Print(unchanged, isChanged: false, $"The token {name} would be restored.\n{details}");
        var reply = await client.Admin.ChangeAsync(change, cancellation: interrupted);
        await TokenSurvey.SpreadAsync(client, node => node.Tokens.Any(other => other.Name == name), interrupted);
        var result = hasExpired ? "is restored" : "works again";
        return Print(reply, isChanged: true, $"The token {name} {result}. No key was changed.\n{details}");
    }

    /// <summary>Asks the cluster whether it has revoked the secret of a saved token.</summary>
    public static async Task<bool> IsRevokedAsync(ChangeRequest.Admit change, KvClient client, CtlContext context)
    {
        try
        {
            var (plan, interrupted) = (change with { IsPlan = true }, context.Interrupted);
            await context.Retry.RunAsync(
                async _ => await client.Admin.ChangeAsync(plan, cancellation: interrupted), interrupted);
            return false;
        }
        catch (KvException refusal) when (refusal.Code == AccessToken.SecretRevoked)
        {
            return true;
        }
    }

    /// <summary>
    /// Makes the secrets invalid that the snapshot's cluster had revoked. A playbook may have derived one again.
    /// </summary>
    public static async Task KeepRevocationsAsync(IReadOnlyList<ulong> spent, KvClient client, CtlContext context)
    {
        if (spent.Count == 0) return;
        var interrupted = context.Interrupted;
        var known = await context.Retry.RunAsync(
            async _ => await client.Admin.TokensAsync(cancellation: interrupted), interrupted);
        if (!known.IsSecured || !spent.Except(known.Spent).Any()) return;
        var topology = await context.Retry.RunAsync(
            async _ => await client.Admin.TopologyAsync(cancellation: interrupted), interrupted);
        if (topology.Level.Number < FeatureLevel.SpentCredentials)
        {
            context.Say("kvctl: until its upgrade is final, this cluster cannot remember the snapshot's revocations");
            return;
        }

        // The list comes last, so that a repeated restore finds the tokens that are left.
        foreach (var token in known.Tokens.Where(token => token.Name != AccessToken.Anybody))
        {
            if (!Fingerprints.Of(token).Any(spent.Contains)) continue;
            await ChangeAsync(new ChangeRequest.Revoke(token.Name));
            context.Say($"kvctl: the token {token.Name} is revoked, as its secret was in the snapshot's cluster");
        }

        await ChangeAsync(new ChangeRequest.KeepSpent(spent));

        Task ChangeAsync(ChangeRequest change) => context.Retry.RunAsync(
            async _ => await client.Admin.ChangeAsync(change, cancellation: interrupted), interrupted);
    }

    private static string DetailsOf(AccessToken token, bool hasExpired)
    {
        var rotate = $"sudo kvctl token rotate {token.Name}";
        var secret = token.Name == AccessToken.Anybody ? "Clients need no secret for it."
            : hasExpired ? $"Its secret has expired: '{rotate} --expires 90d' issues a new one."
            : "So is its secret: a connection string that was retired since is valid again, and a newer one is not. "
                + $"If the old one has leaked, run '{rotate}', and then again with --finish.";
        return $"Rights: {TokenText.Scope(token)}\n"
            + HumanText.Wrap($"These rights are from the restore point, so later updates are undone. {secret}");
    }

    private static KvException Refusal(KvError code, string message, string advice) =>
        new(code, message, Outcome.NotApplied) { Advice = advice };

    private AccessToken Find(string name)
    {
        var saved = snapshot.Tokens?.Tokens ?? [];
        var names = saved.Count == 0 ? "none" : Spoken.And(saved.Select(token => token.Name));

        // The error omits the name, which may be a connection string by mistake.
        var found = saved.FirstOrDefault(token => token.Name == name) ?? throw Refusal(
            KvError.NotFound,
            $"the restore point has no token of that name: it has {names}",
            "choose another restore point");

        // The key may have been replaced because it was stolen with the tokens.
        if (snapshot.Tokens!.Key == client.Credentials?.Cluster) return found;
        throw Refusal(
            KvError.ConditionFailed,
            "this cluster has another secret than that of the snapshot, or is open",
            $"create a new token with 'sudo kvctl token create {name} --prefix PREFIX'");
    }

    private int Print(ChangeReply reply, bool isChanged, string text)
    {
        var document = ClusterChangeDocument.Json(reply, isPlan).Flag("changed", isChanged);
        context.Print(document, text);
        return ExitCode.Done;
    }
}
