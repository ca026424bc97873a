using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`conflicts restore`: reapplies a discarded write, unless the key has changed since.</summary>
internal sealed class ConflictsRestoreCommand() : ConflictCommand("restore", "reapply a discarded write", "kvctl conflicts restore 17.318.0")
{
    public override string Details => "Fails with status 4 if the key has changed since the conflict.";

    public override WriteOrigin OriginOf(ParseResult parse) => WriteOrigin.Manual() with { Stamp = ChangeStamp.For(keys: 1) };

    protected override async Task<int> RunAsync(KvClient client, KeptConflict kept, ReadResult now, NodeNames names, CtlContext context)
    {
        var conflict = kept.Conflict;
        var key = conflict.Key.ToArray();
        var restMs = (long)conflict.ExpiresAtMs - DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        if (conflict.ExpiresAtMs != 0 && restMs <= 0) return Missing(context, "the discarded value has expired");
        if (!conflict.IsWinner(now))
        {
            var changed = new RequestError(KvError.ConditionFailed, "the key has changed since the conflict", Outcome.NotApplied)
            {
                Current = now.Revision,
                Advice = $"compare both values with 'kvctl conflicts show {kept.Id}'",
            };
            return context.Fail(changed, key, WriteMode.Strong.Name(), names);
        }

        var start = Stopwatch.GetTimestamp();
        var options = new WriteOptions(
            TtlMs: conflict.ExpiresAtMs == 0 ? 0 : (ulong)restMs,
            Condition: now.Found ? WriteCondition.IfRevision(now.Revision) : WriteCondition.IfAbsent);
        var kind = conflict.IsDeletion ? WriteKind.Delete : WriteKind.Put;
        var result = conflict.IsDeletion
            ? await client.DeleteAsync(key, options, context.Interrupted)
            : await client.PutAsync(key, conflict.Value, options, context.Interrupted);
        context.Print(
            WriteDocument.Json(key, kind, result, names, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds),
            WriteDocument.Text(key, kind, result, names, namesKey: true));
        try
        {
            await client.Admin.EndConflictAsync(kept.Id);
        }
        catch (KvException e)
        {
            context.Say($"kvctl: the write was restored, but the conflict is still listed: {e.Message}");
        }

        return ExitCode.Done;
    }
}
