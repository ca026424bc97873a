using System.IO.Hashing;
using System.Text;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Output;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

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

    /// <param name="isPlan">Only lists the changes.</param>
    public async Task<PrefixRestoreDocument> RunAsync(bool isPlan)
    {
        var present = await ScanAsync();
        if (!IsOneKey) WarnOfOpenName(present.Keys);
        var partitions = client.KnownTopology!.PartitionCount;
        await using var writer = _writer = isPlan ? null
            : new BulkWriter(client, partitions, WriteMode.Strong, !overwrites, context.Retry, context.Interrupted);
        using var progress = Progress.Logged(context, "restoring", () => snapshot.Done);
        var (nowMs, result) = (BulkWriter.NowMs(client), new PrefixRestoreDocument(prefix, isPlan) { Source = snapshot.End });
        foreach (var put in snapshot.Records(prefix).Where(put => Covers(put.Key)))
        {
            result.Saved++;
            if (put.ExpiresAtMs != 0 && put.ExpiresAtMs <= nowMs) continue;
            var exists = present.Remove(NameOf(put.Key), out var record);
            if (!exists) result.Added++;
            else if (overwrites && !record.IsLeased && record != new Present(put.Value, put.ExpiresAtMs, isLeased: false)) result.Replaced++;
            else
            {
                result.Kept++;
                continue;
            }

            if (writer is not null) await writer.AddAsync(put, position: 0);
            else result.Changes.Add((exists ? "replace" : "add", put.Key.ToArray()));
        }

        if (result.Saved == 0) throw NotInSnapshot();
        foreach (var (name, record) in present)
        {
            if (!overwrites || record.IsLeased)
            {
                result.Kept++;
                continue;
            }

            result.Deleted++;
            if (writer is not null) await writer.AddAsync(new WriteOperation(WriteKind.Delete, Encoding.Latin1.GetBytes(name)), position: 0);
            else result.Changes.Add(("delete", Encoding.Latin1.GetBytes(name)));
        }

        if (writer is not null) await writer.CompleteAsync();
        result.Changes.Sort((a, b) => a.Key.AsSpan().SequenceCompareTo(b.Key));
        return result;
    }

    private static bool IsInName(char letter) => char.IsAsciiLetterOrDigit(letter) || !char.IsAscii(letter);

    private bool Covers(ReadOnlyMemory<byte> key) => !IsOneKey || key.Length == prefix.Length;

    /// <summary>The prefix user/4 also covers user/42.</summary>
    private void WarnOfOpenName(IEnumerable<string> present)
    {
        if (!IsInName((char)prefix[^1])) return;
        var longer = present.FirstOrDefault(name => name.Length > prefix.Length && IsInName(name[prefix.Length]));
        var example = longer is null ? "" : $", such as '{KeyText.Display(Encoding.Latin1.GetBytes(longer))}'";
        context.Say($"kvctl: the prefix '{KeyText.Display(prefix)}' ends within a name, so it also covers longer names{example}. "
            + "For one key, use --key");
    }

    /// <summary>Latin-1 gives each byte a character of its own.</summary>
    private static string NameOf(ReadOnlyMemory<byte> key) => Encoding.Latin1.GetString(key.Span);

    /// <summary>The prefix may be mistyped, or the snapshot may be the wrong one. An overwrite would then only delete.</summary>
    private KvException NotInSnapshot() =>
        new(KvError.InvalidRequest,
            $"the snapshot has no key {(IsOneKey ? "" : "that begins with ")}'{KeyText.Display(prefix)}', and nothing was changed", Outcome.NotApplied)
        {
            Advice = "'kvctl snapshot export' lists its records. Choose another time, or remove new keys with 'kvctl delete'",
        };

    private async Task<Dictionary<string, Present>> ScanAsync()
    {
        var present = new Dictionary<string, Present>();
        var request = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = prefix, LimitRecords = Limits.ScanRecords };
        await foreach (var page in context.ScanAsync(client, IsOneKey ? request with { LimitRecords = 1 } : request))
        {
            foreach (var record in page.Records)
            {
                // A key comes before all that begin with it.
                if (!Covers(record.Key)) return present;
                present[NameOf(record.Key)] = new Present(record.Value, record.ExpiresAtMs ?? 0, record.Lease != 0);
            }
        }

        return present;
    }

    /// <summary>A record of the cluster. The hash of its value is enough to compare it, so the memory depends only on the keys.</summary>
    private readonly record struct Present(UInt128 ValueHash, ulong ExpiresAtMs, bool IsLeased)
    {
        public Present(ReadOnlyMemory<byte> value, ulong expiresAtMs, bool isLeased)
            : this(XxHash128.HashToUInt128(value.Span), expiresAtMs, isLeased)
        {
        }
    }
}
