using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Input;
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
    private const int NamedDeletions = 10;

    private BulkWriter? _writer;
    private bool _hasWarned;

    /// <summary>Whether only the key that equals the prefix is restored.</summary>
    public bool IsOneKey { get; init; }

    /// <inheritdoc cref="BulkWriter.HasWritten"/>
    public bool HasWritten => _writer is { HasWritten: true };

    /// <summary>Plans the restore, and asks if it would delete keys.</summary>
    /// <exception cref="UsageException">The answer is not yes.</exception>
    public async Task ConfirmDeletionsAsync()
    {
        var plan = new KeyPlan(PlanDetail.Keys);
        await RunAsync(plan, isPlan: true);
        if (plan.Counts.Deleted == 0) return;
        foreach (var change in plan.Changes.Where(change => change.Action == "delete").Take(NamedDeletions))
            context.Say($"delete  {KeyText.Display(change.Key.Span)}");
        var more = plan.Counts.Deleted > NamedDeletions ? "; --plan lists all" : "";
        await Confirmation.AskAsync(context, $"Keys to delete: {plan.Counts.Deleted}{more}. Continue?");
    }

    /// <param name="shown">For a dry run, how much it lists. Null writes the changes.</param>
    public Task<PrefixRestoreDocument> RunAsync(PlanDetail? shown) => RunAsync(new KeyPlan(shown ?? PlanDetail.Counts), isPlan: shown is not null);

    private async Task<PrefixRestoreDocument> RunAsync(KeyPlan plan, bool isPlan)
    {
        await (IsOneKey ? plan.ReadAsync(client, [prefix], context) : plan.ScanAsync(client, prefix, context));
        if (!IsOneKey && !_hasWarned) WarnOfOpenName(plan.OtherKeys);
        await using var writer = _writer = isPlan ? null
            : new BulkWriter(client, client.KnownTopology!.PartitionCount, WriteMode.Strong, !overwrites, context.Retry, context.Interrupted);
        using var progress = Progress.Logged(context, "restoring", () => snapshot.Done);
        var (nowMs, saved, expired) = (BulkWriter.NowMs(client), 0L, (string?)null);
        foreach (var put in snapshot.Records(prefix).Where(put => !IsOneKey || put.Key.Length == prefix.Length))
        {
            saved++;
            if (put.ExpiresAtMs != 0 && put.ExpiresAtMs <= nowMs)
            {
                if (plan.Keep(put.Key.Span) || IsOneKey) expired ??= KeyText.Display(put.Key.Span);
            }
            else if (plan.Want(put, overwrites) is { } write) await WriteAsync(write);
        }

        if (saved == 0) throw NotInSnapshot();
        if (expired is not null && !_hasWarned) context.Say($"kvctl: keys whose saved record has expired by now are left as they are, such as '{expired}'");
        _hasWarned = true;
        foreach (var deletion in plan.End(prunes: overwrites)) await WriteAsync(deletion);
        if (writer is not null) await writer.CompleteAsync();
        return new PrefixRestoreDocument(prefix, saved, PlanDocument.Of(plan, isPlan), snapshot.End);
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
