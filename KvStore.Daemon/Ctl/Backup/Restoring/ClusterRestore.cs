using System.IO.Hashing;
using KvStore.Core.Health;
using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>Writes a whole snapshot into a cluster of any size, and reads it back. No record or token that exists is changed.</summary>
internal sealed class ClusterRestore(KvClient client, RestorePoint snapshot, CtlContext context)
{
    /// <summary>Whether the restore has passed its checks.</summary>
    public bool HasBegun { get; private set; }

    /// <summary>Whether a record or a token has been written.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>Whether a history of the snapshot could not be enabled.</summary>
    public bool LacksPolicy { get; private set; }

    /// <summary>Whether the snapshot is of another cluster.</summary>
    public bool IsForeign => snapshot.Head.ClusterId != client.KnownTopology!.ClusterId;

    /// <summary>Whether an earlier restore was interrupted.</summary>
    public bool Resumes { get; } = client.KnownTopology!.Restore.IsRunning;

    /// <summary>Whether the snapshot has tokens that fit this cluster.</summary>
    public bool HasTokens => snapshot.Tokens is { Tokens.Count: > 0 } saved && saved.Key == client.Credentials?.Cluster;

    /// <exception cref="KvException">The cluster holds data.</exception>
    public async Task RequireEmptyAsync()
    {
        if (!await DataSurvey.HoldsDataAsync(client, context)) return;
        throw new KvException(KvError.NotEmpty, "the cluster holds data, and nothing was changed", Outcome.NotApplied)
        {
            Advice = "to recover lost keys, add --merge: it writes only keys that do not exist. "
                + "To replace changed keys, add --overwrite with --key or --prefix. "
                + "To finish an interrupted restore, add --merge --tokens",
        };
    }

    /// <summary>Tells the cluster that the restore begins or has ended, so that no running watch takes a part for the whole.</summary>
    public async Task MarkAsync(bool isRunning)
    {
        var mark = new ChangeRequest.MarkRestore(isRunning);
        try
        {
            await context.Retry.RunAsync(async _ => await client.Admin.ChangeAsync(mark, cancellation: context.Interrupted), context.Interrupted);
        }
        catch (KvException refusal) when (refusal.Code == KvError.Unauthorized)
        {
            // A token may write the records, but not change the topology.
            return;
        }

        HasBegun = true;
        await TokenSurvey.SpreadAsync(client, FrameType.Topology, body => TopologyReply.Decode(body).Restore.IsRunning == isRunning, context.Interrupted);
    }

    public async Task<RestoreDocument> RestoreRecordsAsync()
    {
        var (nowMs, partitions, expired) = (BulkWriter.NowMs(client), client.KnownTopology!.PartitionCount, 0L);
        await using var writer = new BulkWriter(client, partitions, WriteMode.Strong, keepsExisting: true, context.Retry, context.Interrupted)
        {
            IsSorted = true,
        };
        HasBegun = true;
        try
        {
            using var writing = ProgressBar.Logged(context, "restoring", () => snapshot.Done);
            foreach (var put in snapshot.Records())
            {
                if (put.ExpiresAtMs is 0 || put.ExpiresAtMs > nowMs) await writer.AddAsync(put, position: 0);
                else expired++;
            }

            await writer.CompleteAsync();
        }
        finally
        {
            await writer.SettleAsync();
            HasWritten = writer.HasWritten;
        }

        var export = new ClusterExport(client, partitions, (_, _, _, _) => { });
        using var comparing = ProgressBar.Logged(context, "comparing", () => export.Done);
        var cluster = new SnapshotEnd(0, await export.RunAsync(context.Retry, pin: null, context.Interrupted));
        return new RestoreDocument(writer.Written, writer.Kept, expired, snapshot.Tally(), cluster.Tally)
        {
            Source = snapshot.End,
            KeepsOtherExpiring = writer.Kept > 0 && await KeepsOtherExpiringAsync(),
        };
    }

    /// <summary>Compares the records with a TTL, which the digests leave out.</summary>
    private async Task<bool> KeepsOtherExpiringAsync()
    {
        const int ReadAtOnce = 32;
        var expiring = snapshot.Records().Where(put => put.ExpiresAtMs > BulkWriter.NowMs(client))
            .Select(put => (Key: put.Key.ToArray(), Hash: XxHash128.HashToUInt128(put.Value.Span)));
        foreach (var some in expiring.Chunk(ReadAtOnce))
        {
            var hashes = new Queue<UInt128>(some.Select(saved => saved.Hash));
            var keys = some.Select(saved => (ReadOnlyMemory<byte>)saved.Key);
            await foreach (var (_, read) in KeyPlan.ReadEachAsync(client, keys, context))
            {
                if (read.Error != KvError.None) throw new KvException(read.Error, read.ErrorMessage);
                if (hashes.Dequeue() != XxHash128.HashToUInt128(read.Value.Span) && read.Found) return true;
            }
        }

        return false;
    }

    /// <summary>Enables the histories that the snapshot's cluster had. They begin after the records, and before the clients return.</summary>
    public async Task RestorePoliciesAsync()
    {
        foreach (var (prefix, keep, forMs) in snapshot.End.Policies.All)
        {
            try
            {
                var change = new ChangeRequest.EnableHistory(prefix, keep, forMs);
                await PolicySurvey.ChangeAsync(client, change, prefix.ToArray(), context.Settings.Timeout, context.Interrupted);
            }
            catch (KvException refusal) when (refusal.Code is KvError.Unauthorized or KvError.UnsupportedVersion)
            {
                LacksPolicy = true;
                context.Say($"kvctl: the history of '{KeyText.Display(prefix.Span)}' is not enabled again: {refusal.Message}");
            }
        }
    }

    /// <summary>
    /// Adds the tokens that the cluster lacks, and returns their names. Call it after <see cref="RestoreRecordsAsync"/>, so that no client sees a part of
    /// the data.
    /// </summary>
    /// <param name="isAsked">If not, it only says how to add them, because the operator may have revoked them.</param>
    public async Task<IReadOnlyList<string>> RestoreTokensAsync(bool isAsked)
    {
        if (snapshot.Tokens is not { Tokens.Count: > 0 } saved) return [];

        // The key may have been replaced because it was stolen with the tokens. A thief could write the new key into an old connection string.
        if (!HasTokens)
        {
            context.Say("kvctl: the tokens of the snapshot are left out, because this cluster has another secret, or is open. Create new tokens");
            return [];
        }

        var known = await context.Retry.RunAsync(async _ => await client.Admin.TokensAsync(cancellation: context.Interrupted), context.Interrupted);
        var missing = saved.Tokens.ExceptBy(known.Tokens.Select(token => token.Name), token => token.Name).ToList();
        if (missing.Count == 0) return [];
        if (!isAsked)
        {
            var lacked = Spoken.And(missing.Select(token => token.Name));
            context.Say($"kvctl: the cluster lacks these tokens of the snapshot: {lacked}. "
                + "--tokens adds those that it has not revoked");
            return [];
        }

        var names = new List<string>();
        foreach (var token in missing)
        {
            var change = new ChangeRequest.Admit(token);
            var isRevoked = token.Name == AccessToken.Anybody
                ? known.HasRevokedAnybody
                : await TokenRestore.IsRevokedAsync(change, client, context);
            if (isRevoked)
            {
                context.Say($"kvctl: the token {token.Name} is left out, because this cluster has revoked it");
                continue;
            }

            await context.Retry.RunAsync(async _ => await client.Admin.ChangeAsync(change, cancellation: context.Interrupted), context.Interrupted);
            HasWritten = true;
            names.Add(token.Name);
        }

        if (names.Count == 0) return [];
        await TokenSurvey.SpreadAsync(client, reply => reply.Tokens.Any(token => token.Name == names[^1]), context.Interrupted);
        return names;
    }

    /// <inheritdoc cref="TokenRestore.KeepRevocationsAsync"/>
    public Task RestoreRevocationsAsync() => TokenRestore.KeepRevocationsAsync(snapshot.Tokens?.Spent ?? [], client, context);
}
