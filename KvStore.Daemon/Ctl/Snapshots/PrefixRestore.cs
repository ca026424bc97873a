using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Ctl.Plans;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Snapshots;

/// <summary>
/// Brings the records with a prefix back to their state in a snapshot. It writes only differences, so watchers see only those, and it can be repeated. It is
/// not atomic. Records with a lease stay, because they belong to running programs.
/// </summary>
/// <param name="overwrites">Whether it also replaces and deletes records. If not, it only adds missing keys.</param>
internal sealed class PrefixRestore(KvClient client, RestorePoint snapshot, byte[] prefix, bool overwrites, CtlContext context)
{
    private BulkWriter? _writer;

    /// <summary>Whether only the key that equals the prefix is restored.</summary>
    public bool IsOneKey { get; init; }

    /// <inheritdoc cref="BulkWriter.HasWritten"/>
    public bool HasWritten => _writer is { HasWritten: true };

    /// <param name="shown">For a dry run, how much it lists. Null writes the changes.</param>
    public async Task<PrefixRestoreDocument> RunAsync(PlanDetail? shown)
    {
        var plan = new KeyPlan(shown ?? PlanDetail.Counts);
        await (IsOneKey ? plan.ReadAsync(client, [prefix], context) : plan.ScanAsync(client, prefix, context));
        if (!IsOneKey) WarnOfOpenName(plan.OtherKeys);
        await using var writer = _writer = shown is not null ? null
            : new BulkWriter(client, client.KnownTopology!.PartitionCount, WriteMode.Strong, !overwrites, context.Retry, context.Interrupted);
        using var progress = Progress.Logged(context, "restoring", () => snapshot.Done);
        var (nowMs, saved) = (BulkWriter.NowMs(client), 0L);
        foreach (var put in snapshot.Records(prefix).Where(put => !IsOneKey || put.Key.Length == prefix.Length))
        {
            saved++;
            if ((put.ExpiresAtMs == 0 || put.ExpiresAtMs > nowMs) && plan.Want(put, overwrites) is { } write) await WriteAsync(write);
        }

        if (saved == 0) throw NotInSnapshot();
        foreach (var deletion in plan.End(prunes: overwrites)) await WriteAsync(deletion);
        if (writer is not null) await writer.CompleteAsync();
        return new PrefixRestoreDocument(prefix, saved, PlanDocument.Of(plan, isPlan: shown is not null), snapshot.End);
    }

    /// <summary>A restore overwrites without a condition, because it must end even if a client keeps writing.</summary>
    private ValueTask WriteAsync(in WriteOperation write) => _writer?.AddAsync(write with { Condition = default }, position: 0) ?? default;

    /// <summary>The prefix user/4 also covers user/42.</summary>
    private void WarnOfOpenName(IEnumerable<byte[]> present)
    {
        if (!KeyPlan.IsInName(prefix[^1])) return;
        var longer = present.FirstOrDefault(name => name.Length > prefix.Length && KeyPlan.IsInName(name[prefix.Length]));
        var example = longer is null ? "" : $", such as '{KeyText.Display(longer)}'";
        context.Say($"kvctl: the prefix '{KeyText.Display(prefix)}' ends within a name, so it also covers longer names{example}. "
            + "For one key, use --key");
    }

    /// <summary>The prefix may be mistyped, or the snapshot may be the wrong one. An overwrite would then only delete.</summary>
    private KvException NotInSnapshot() =>
        new(KvError.InvalidRequest,
            $"the snapshot has no key {(IsOneKey ? "" : "that begins with ")}'{KeyText.Display(prefix)}', and nothing was changed", Outcome.NotApplied)
        {
            Advice = "'kvctl snapshot export' lists its records. Choose another time, or remove new keys with 'kvctl delete'",
        };
}
