using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>Adds one token of a snapshot to a cluster. It writes no record, and replaces no token.</summary>
internal sealed class TokenRestore(KvClient client, RestorePoint snapshot, CtlContext context)
{
    /// <exception cref="KvException">The snapshot has no such token for this cluster, or its name is taken.</exception>
    public async Task<int> RunAsync(string name)
    {
        var token = Find(name);
        var interrupted = context.Interrupted;
        var known = await client.Admin.TokensAsync(cancellation: interrupted);
        if (known.Tokens.FirstOrDefault(other => other.Name == name) is { } present)
        {
            if (!present.Secrets.Span.SequenceEqual(token.Secrets.Span))
            {
                throw Refusal(
                    KvError.ConditionFailed,
                    $"the cluster has a token {name} with another secret",
                    $"to replace it, first run 'sudo kvctl token revoke {name}'");
            }

            var unchanged = new ChangeReply { Version = client.KnownTopology!.Version };
            return Print(unchanged, isChanged: false, $"The cluster has the token {name}, so nothing has changed.");
        }

        var change = await AdmissionOfAsync(token, client, context);
        var reply = await client.Admin.ChangeAsync(change, cancellation: interrupted);
        await TokenSurvey.SpreadAsync(client, node => node.Tokens.Any(other => other.Name == name), interrupted);
        return Print(reply, isChanged: true, $"The token {name} works again. No key was changed.");
    }

    /// <summary>Returns the request that adds a saved token, without the rights that the cluster cannot store.</summary>
    public static async Task<ChangeRequest> AdmissionOfAsync(AccessToken token, KvClient client, CtlContext context)
    {
        if (token.ReadPrefixes.Count == 0) return new ChangeRequest.Admit(token);
        var topology = await context.Retry.RunAsync(
            async _ => await client.Admin.TopologyAsync(cancellation: context.Interrupted), context.Interrupted);
        if (topology.Level.Number >= FeatureLevel.EditableRights) return new ChangeRequest.Admit(token);
        context.Say($"kvctl: the token {token.Name} loses its read prefixes, which need feature level "
            + $"{FeatureLevel.EditableRights}. After the upgrade, add them with 'sudo kvctl token update'");
        return new ChangeRequest.Admit(token with { ReadPrefixes = [] });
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
            "choose a restore point from before the revocation");

        // The key may have been replaced because it was stolen with the tokens.
        if (snapshot.Tokens!.Key == client.Credentials?.Cluster) return found;
        throw Refusal(
            KvError.ConditionFailed,
            "this cluster has another secret than that of the snapshot, or is open",
            $"create a new token with 'sudo kvctl token create {name}'");
    }

    private int Print(ChangeReply reply, bool isChanged, string text)
    {
        var document = ClusterChangeDocument.Json(reply, isPlan: false).Flag("changed", isChanged);
        context.Print(document, HumanText.Wrap(text));
        return ExitCode.Done;
    }
}
