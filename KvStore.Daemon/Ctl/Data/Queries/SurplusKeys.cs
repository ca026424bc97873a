using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Names the stored keys that an export of etcd lacks, such as those that a rehearsal has left.</summary>
internal sealed class SurplusKeys(KvClient client, EtcdExport export, CtlContext context)
{
    private const int MaxNamed = 1_000;

    /// <summary>Returns their number, or null if it could not read all keys with the prefix.</summary>
    public async Task<long?> ReportAsync(ReadOnlyMemory<byte> prefix)
    {
        try
        {
            return await ListAsync(prefix);
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            context.Say($"kvctl: cannot look for surplus keys in all of {Quoted(prefix)}: {failure.Message}");

            // A token with a prefix can still read the keys around those that it has written.
            if (failure.Code == KvError.Unauthorized && export.CommonPrefix is { } common)
            {
                var folder = common[..(common.Span.LastIndexOf((byte)'/') + 1)];
                if (common.Length > prefix.Length) await ReportAsync(folder.Length > prefix.Length ? folder : common);
            }

            return null;
        }
    }

    private static string Quoted(ReadOnlyMemory<byte> key) => KeyEncoding.ForShell(key.ToArray());

    private async Task<long> ListAsync(ReadOnlyMemory<byte> prefix)
    {
        var request = new ScanRequest
        {
            Consistency = ReadConsistency.Quorum,
            Prefix = prefix,
            KeysOnly = true,
            LimitRecords = Limits.ScanRecords,
        };
        var count = 0L;
        await foreach (var page in context.ScanAsync(client, request))
        {
            foreach (var record in page.Records)
            {
                if (record.Lease != 0 || !EtcdKeys.Contains(record.Key.Span) || export.Has(record.Key.Span)) continue;
                if (++count <= MaxNamed) context.Say($"kvctl: not in the input: {Quoted(record.Key)}");
            }
        }

        if (count == 0) return 0;
        var named = count > MaxNamed ? $", of which the first {HumanText.Count(MaxNamed)} are named" : "";
        context.Say($"kvctl: surplus keys: {HumanText.Count(count)}{named}. An import deletes none. "
            + "If a rehearsal has left them, remove them with 'kvctl delete'");
        return count;
    }
}
