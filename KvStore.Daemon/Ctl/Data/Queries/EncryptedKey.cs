using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Input;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Keeps a manual command from disclosing a secret under a key whose value is encrypted.</summary>
internal static class EncryptedKey
{
    /// <summary>Ciphertext shows in its first bytes, and the search in a large value would take seconds.</summary>
    private const int HeadBytes = 16 << 10;

    /// <summary>A larger value is not read: over a slow link, that would make the write miss its deadline.</summary>
    private const int LargestBytes = 1 << 20;

    private const int AtOnce = 32;

    /// <summary>A fast write needs no primary, so it must not wait for one, however long its timeout is.</summary>
    private static readonly TimeSpan s_fastTimeout = TimeSpan.FromMilliseconds(100);

    /// <summary>Collects a doubt if one of the writes would replace ciphertext by clear text.</summary>
    public static async Task CheckAsync(
        KvClient client, IEnumerable<WriteOperation> writes, WriteMode mode, CtlContext context)
    {
        if (!context.Settings.WriteOrigin.IsManual || context.Settings.Insists) return;
        var puts = writes.Where(write =>
            write is { Kind: WriteKind.Put, Value.IsEmpty: false, Condition.Kind: not ConditionKind.IfAbsent });
        try
        {
            foreach (var some in puts.Chunk(AtOnce))
            {
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
                limit.CancelAfter(mode == WriteMode.Fast ? s_fastTimeout : context.Settings.Timeout / 4);
                var sizes = await KeyWrite.ReadSizesAsync(
                    some.Select(put => put.Key), ReadConsistency.Local, client, limit.Token);
                var small = some.Where((_, at) => sizes[at] is > 0 and <= LargestBytes).ToArray();
                if (small is []) continue;
                var keys = Array.ConvertAll(small, put => put.Key);
                var stored = await client.GetManyAsync(keys, new ReadOptions(ReadConsistency.Local), limit.Token);
                foreach (var (put, old) in small.Zip(stored))
                {
                    if (IsCiphertext(old.Value.Span) && !IsCiphertext(put.Value.Span))
                        Doubt.Collect(DisclosureOf(put.Key), context);
                }
            }
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException)
        {
            // A put needs no read. The write itself reports an interruption, or a cluster that does not answer.
        }
    }

    private static Doubt DisclosureOf(ReadOnlyMemory<byte> key) => new(
        $"the stored value of {Obstacle.Quoted(key)} is encrypted, but the new one is not", "Encrypt it, too",
        "store it as clear text");

    private static bool IsCiphertext(ReadOnlySpan<byte> value)
    {
        var head = value[..Math.Min(value.Length, HeadBytes)];
        return AgeFile.Of(head) is not null || ForeignCiphertext.Of(head) is not null;
    }
}
