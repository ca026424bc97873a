using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>Reads the history of the <see cref="EtcdKeys"/>, and says why if it cannot. The client must know the topology.</summary>
internal static class EtcdHistory
{
    /// <summary>The revision of the state in which the history began.</summary>
    public const long FirstRevision = 1;

    /// <summary>Returns the record of a key, or null if it had none, and the etcd revision at which it was read.</summary>
    /// <exception cref="KvException">The revision is not in the history, or the request has failed.</exception>
    public static async Task<(HistoryRecord? Record, long Revision)> ReadAtAsync(KvClient client, byte[] key, PastRevision at, CancellationToken cancellation)
    {
        Require.Key(key, Outcome.None);
        var request = at.RequestFor(KeyRange.OfKey(key)) with { IsAt = true };
        var advice = at.IsLogIndex ? "name the revision of a write under {etcd}, or leave out --at" : "name an earlier revision, or leave out --at";
        if (at.IsLogIndex) await RefuseFutureIndexAsync(request, at, advice, earlier => AskAsync(client, earlier, cancellation));
        var reply = await AskAsync(client, request, cancellation);
        if (!at.IsLogIndex && at.Number > reply.Current) throw Future(at, reply.Current, advice);

        // An index before the first change may be older than the history. Only a record that is as old shows what the key had then.
        if (reply.Oldest != 0 || (at.IsLogIndex && reply.Next - 1 == FirstRevision && !(IndexOf(reply) <= at.Number)))
            throw Gone($"{at}", reply, "read at that revision or a later one");
        return (reply.Changes is [var only] ? only.Record : null, reply.Next - 1);
    }

    /// <summary>A node reads any later log index as the newest revision. So an index is in the future if the one before it reads the newest already.</summary>
    /// <param name="read">A read of one key at that index.</param>
    /// <exception cref="KvException">The index lies after the newest change, or the request has failed.</exception>
    public static async Task RefuseFutureIndexAsync(HistoryRequest read, PastRevision index, string advice, Func<HistoryRequest, Task<HistoryReply>> ask)
    {
        if (index.Number == 1) return;
        var before = await ask(read with { Revision = index.Number - 1 });
        if (before.Oldest == 0 && before.Next > before.Current && !(IndexOf(before) >= index.Number)) throw Future(index, before.Current, advice);
    }

    /// <summary>Sends a request to the primary, and repeats it within the client's timeout.</summary>
    /// <exception cref="KvException">The cluster has no history, or the request has failed.</exception>
    public static async Task<HistoryReply> AskAsync(KvClient client, HistoryRequest request, CancellationToken cancellation)
    {
        try
        {
            return await client.HistoryAsync(request, cancellation);
        }
        catch (KvException failure) when (failure.Code == KvError.NotFound)
        {
            throw Refusal("the cluster keeps no history", "set etcd.listen on a node, and restart it. The history of the keys under {etcd} begins then");
        }
    }

    /// <summary>The refusal of a revision that is older than the history.</summary>
    public static KvException Gone(string revision, HistoryReply reply, string advice)
    {
        var oldest = Math.Max(FirstRevision, Math.Max(reply.Oldest, reply.Compacted));
        var cause = oldest == FirstRevision ? "lies before the first change in the history" : "has been compacted";
        return Refusal($"revision {revision} {cause}: the oldest etcd revision is {oldest}", advice);
    }

    public static KvException Future(PastRevision revision, long current, string advice) =>
        Refusal($"revision {revision} lies after the newest change under {{etcd}}, which has the etcd revision {current}", advice);

    public static KvException Refusal(string message, string advice) => new(KvError.InvalidRequest, message) { Advice = advice };

    private static long? IndexOf(HistoryReply reply) => reply.Changes is [var only] ? (long)only.Record.Revision.Index : null;
}
