using System.Diagnostics;
using System.Text;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Chaos.Load;

/// <summary>Waits until every replica has what was written before, while clients continue.</summary>
internal sealed class Convergence(KvClient client, int partitions)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);

    /// <summary>What the fullest node stored then, its log included.</summary>
    public ulong StoredBytes { get; private set; }

    /// <returns>What was still missing when <paramref name="timeout"/> was over; null if nothing.</returns>
    public async Task<string?> AwaitAsync(TimeSpan timeout)
    {
        var (trouble, watch) = ("not checked yet", Stopwatch.StartNew());
        try
        {
            // Followers first adopt the primary's log. Only then are all writes in the lists that have to be merged.
            foreach (var look in (Func<Task<string?>>[])[CatchingUp(), UnmergedAsync, CatchingUp()])
                await Eventually.HoldsAsync(async () => (trouble = await AskAsync(look)) is null, timeout - watch.Elapsed);
            return null;
        }
        catch (TimeoutException)
        {
            return trouble;
        }
    }

    private static async Task<string?> AskAsync(Func<Task<string?>> look)
    {
        try
        {
            return await look();
        }
        catch (KvException failure)
        {
            return failure.Message;
        }
    }

    /// <summary>Names a replica that lacks an entry which its primary had when it was first asked.</summary>
    private Func<Task<string?>> CatchingUp()
    {
        var due = new ulong[partitions];
        var waiting = Enumerable.Range(0, partitions).ToList();
        return async () =>
        {
            var found = await Task.WhenAll(waiting.Select(async partition => (Partition: partition, Late: await LateAsync(partition, due))));
            waiting.RemoveAll(partition => found.Any(each => each.Partition == partition && each.Late is null));
            return found.Select(each => each.Late).FirstOrDefault(late => late is not null);
        };
    }

    /// <param name="due">The last entry that each partition's replicas must have; 0 until that is known.</param>
    private async Task<string?> LateAsync(int partition, ulong[] due)
    {
        var replicas = (await client.Admin.ExplainAsync(Encoding.UTF8.GetBytes(StrongProbe.KeyOf(partition, partitions)), s_timeout)).Replicas;
        if (replicas.Where(replica => replica.Role == ReplicaRole.Primary).MaxBy(replica => replica.Term) is not { } primary)
            return $"partition {partition} has no primary";
        if (due[partition] == 0) due[partition] = primary.LastIndex;
        return replicas.FirstOrDefault(replica => replica.Term != primary.Term || replica.AppliedIndex < due[partition]) is { } late
            ? $"{late.Name} has applied {late.AppliedIndex} of {due[partition]} in partition {partition}"
            : null;
    }

    private async Task<string?> UnmergedAsync()
    {
        var members = (await ClusterSurvey.AskAsync(client, s_timeout, CancellationToken.None)).Members;
        if (members.FirstOrDefault(member => member.Status is not { DetachedWrites: 0 }) is { } late)
            return late.Status is { } status
                ? $"{late.Member.Name} has {status.DetachedWrites} writes that are not merged"
                : $"{late.Member.Name} does not answer";
        StoredBytes = members.Max(member => member.Status!.DataBytes + member.Status.WalBytes);
        return null;
    }
}
