using System.Collections.Immutable;
using KvStore.Core.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Ring;

/// <summary>The changes of the topology that concern tokens and the cluster key. These are pure functions.</summary>
internal static class AccessChange
{
    private const int SecretBytes = 32;

    /// <summary>
    /// An open cluster becomes secured when it gets the anonymous token. Clients without a token then work as before, until that token is revoked.
    /// </summary>
    public static ChangeResult Admit(Topology topology, AccessToken token, ReadOnlySpan<byte> before, ulong nowMs)
    {
        if (topology.Tokens is null && token.Name != AccessToken.Anybody)
            throw new ChangeRefusedException(
                $"this cluster is open: any client that reaches a node may read and write, so a token would change nothing. "
                + $"To secure it, begin with 'sudo kvctl token create {AccessToken.Anybody} --all-keys'");
        if (token.Name == AccessToken.Anybody != token.Has(AccessToken.HashOf([])))
            throw new ChangeRefusedException($"the token {AccessToken.Anybody}, and no other one, is for callers without a secret");

        // A rotation sends the token back as kvctl saw it: perhaps before an update, or without the rights that an
        // older kvctl does not know.
        var stored = Find(topology, token.Name);
        if (stored is not null) token = token.WithRightsOf(stored);
        CheckRights(topology, token);
        var isRevoked = Fingerprints.Of(token).Any(topology.Spent.Has);
        if (isRevoked && token.Name != AccessToken.Anybody)
        {
            throw new ChangeRefusedException(
                $"this secret of the token {token.Name} was revoked, and stays invalid", AccessToken.SecretRevoked);
        }

        token = token with { ReadsSinceMs = stored?.ReadsSinceMs ?? DateOfRights(topology, nowMs) };
        if (token.EndsMs != 0)
            token = token with { IssuedMs = stored?.EndsMs == token.EndsMs ? stored.IssuedMs : nowMs };

        // During a key rotation, each new connection string names the new key. So it stays valid when the old key is retired.
        if (topology.Secrets.Length > 1 && !token.IsBeingReplaced && token.Name != AccessToken.Anybody)
            token = token with { Hash = AccessToken.NoHash, NextHash = token.Hash };

        // A node whose connection to the primary breaks sends the change again. It may have taken effect already.
        var known = stored?.Secrets ?? default;
        var isRepeated = token.Name != AccessToken.Anybody && token.Secrets.Span.SequenceEqual(known.Span);
        if (!isRepeated && !before.SequenceEqual(known.Span)) throw ChangedMeanwhile(token.Name);
        var others = (topology.Tokens ?? []).RemoveAll(other => other.Name == token.Name);
        if (others.Length == AccessToken.Most)
            throw new ChangeRefusedException($"the cluster has {AccessToken.Most} tokens, which is the limit: revoke one first");
        if (AccessToken.FaultOfName(token.Name) is { } fault) throw new ChangeRefusedException(fault);
        return new ChangeResult(topology.Next(topology.Members, tokens: others.Add(token)), Operation: null);
    }

    /// <summary>Changes only rights. <see cref="Admit"/> would let the old secret outlive a key rotation.</summary>
    public static ChangeResult Update(Topology topology, AccessToken seen, AccessToken wanted, ulong nowMs)
    {
        var stored = Find(topology, seen.Name)
            ?? throw new ChangeRefusedException($"no token is called {seen.Name}", KvError.NotFound);
        if (stored.HasRightsOf(wanted)) return new ChangeResult(topology, Operation: null);
        if (!stored.HasRightsOf(seen)) throw ChangedMeanwhile(seen.Name);
        var updated = stored.WithRightsOf(wanted);
        CheckRights(topology, updated);
        if (!stored.Includes(updated with { Role = AccessRole.Read }))
            updated = updated with { ReadsSinceMs = DateOfRights(topology, nowMs) };
        var tokens = topology.Tokens!.Value.Replace(stored, updated);
        return new ChangeResult(topology.Next(topology.Members, tokens: tokens), Operation: null);
    }

    public static ChangeResult KeepSpent(Topology topology, IReadOnlyList<ulong> spent)
    {
        Transition.RequireLevel(topology, FeatureLevel.SpentCredentials, "the revocations of a snapshot");
        return new ChangeResult(topology.WithSpent(spent).Next(topology.Members), Operation: null);
    }

    public static ChangeResult Revoke(Topology topology, string name)
    {
        var others = topology.Tokens?.RemoveAll(token => token.Name == name);
        return others is { } left && left.Length < topology.Tokens!.Value.Length
            ? new ChangeResult(topology.Next(topology.Members, tokens: left), Operation: null)
            : throw new ChangeRefusedException($"no token is called {name}", KvError.NotFound);
    }

    /// <summary>
    /// A key rotation has three steps. Both secrets are valid until all members know the newer one. Then the older one only admits clients. Then it is retired.
    /// A node that missed this could reach no peer any more, so all members must be up and have the newest topology.
    /// </summary>
    public static ChangeResult ChangeSecrets(Topology topology, ChangeRequest.ChangeSecrets change, ClusterView view)
    {
        if (!topology.IsSecured) throw new ChangeRefusedException("this cluster is open, so it uses no key");
        var (known, next) = (topology.Secrets, change.Secrets);
        bool IsKnown(int secret, int at) => known[at].Span.SequenceEqual(next[secret].Span);

        // A node whose connection to the primary breaks sends the change again.
        if (topology.IsOldKeyForClients == change.IsOldForClients && known.Length == next.Count && Enumerable.Range(0, next.Count).All(i => IsKnown(i, i)))
            return new ChangeResult(topology, Operation: null);
        if (view.Down.Count > 0)
            throw new ChangeRefusedException(
                $"{Spoken.And(view.Down.Select(topology.NameOf))} would be locked out, because the new key does not reach "
                + $"{(view.Down.Count == 1 ? "it: start it, or remove it" : "them: start them, or remove them")} from the cluster "
                + $"with {Remedy.Leave(topology.NameOf(view.Down.First()))}", KvError.Unavailable);
        if (!view.IsCurrent)
            throw new ChangeRefusedException("not all members have the newest topology yet: repeat the command in a moment", KvError.Unavailable);
        if (topology.Former.FirstOrDefault() is { } former)
            throw new ChangeRefusedException(
                $"{former.Name} was removed, and may still have the only copy of some fast writes. Start it once more, and it hands them over. "
                + $"If its data is gone for good: 'sudo kvctl gc forget {former.Node}'");
        var (begins, ends) = (next.Count == 2 && !change.IsOldForClients, next.Count == 1);
        var follows = begins ? known.IsEmpty || (known.Length == 1 && IsKnown(0, 0))
            : ends ? topology.IsOldKeyForClients && IsKnown(0, 1)
            : next.Count == 2 && known.Length == 2 && IsKnown(0, 0) && IsKnown(1, 1);
        if (!follows || next.Any(secret => secret.Length != SecretBytes))
            throw new ChangeRefusedException(
                "another operator has changed the cluster key meanwhile: see 'sudo kvctl token list' before you repeat the command");
        if (begins && topology.Tokens!.Value.FirstOrDefault(token => token.IsBeingReplaced) is { } pending)
            throw new ChangeRefusedException(
                $"{pending.Name} is still being rotated. Finish that first: "
                + $"'sudo kvctl token rotate {pending.Name} --finish'");
        return new ChangeResult(
            topology.Next(topology.Members, secrets: [.. next], isOldKeyForClients: change.IsOldForClients,
                tokens: ends ? WithoutOlderSecrets(topology.Tokens!.Value) : null), Operation: null);
    }

    private static ulong DateOfRights(Topology topology, ulong nowMs) =>
        topology.Level.Number >= FeatureLevel.DatedRights ? nowMs : 0;

    private static AccessToken? Find(Topology topology, string name) =>
        topology.Tokens?.FirstOrDefault(token => token.Name == name);

    private static ChangeRefusedException ChangedMeanwhile(string name) => new(
        $"another operator has changed the token {name} meanwhile: "
        + "see 'sudo kvctl token list' before you repeat the command");

    private static void CheckRights(Topology topology, AccessToken token)
    {
        if (token.Role == AccessRole.Backup) CheckBackup(token);
        if (token.FaultOfPrefixes() is { } fault) throw new ChangeRefusedException(fault);
    }

    private static void CheckBackup(AccessToken token)
    {
        if (token.Name == AccessToken.Anybody || token.Prefixes.Count > 0)
            throw new ChangeRefusedException("a backup token needs a secret, and cannot have a prefix");
    }

    /// <summary>The cluster's key pin is public. So an old connection string would work again if its holder wrote the new key into it.</summary>
    private static ImmutableArray<AccessToken> WithoutOlderSecrets(ImmutableArray<AccessToken> tokens) =>
        [.. tokens.Where(token => token.Name == AccessToken.Anybody || token.IsBeingReplaced)
            .Select(token => token.IsBeingReplaced ? token.Replaced() : token)];
}
