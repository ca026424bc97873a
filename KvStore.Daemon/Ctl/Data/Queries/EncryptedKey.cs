using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>Keeps a manual put from disclosing a secret under a key whose value is encrypted.</summary>
internal static class EncryptedKey
{
    /// <summary>A fast write needs no primary, so it must not wait for one, however long its timeout is.</summary>
    private static readonly TimeSpan s_fastTimeout = TimeSpan.FromMilliseconds(100);

    private static readonly Doubt s_disclosure = new(
        "the stored value is encrypted, but the new one is not", "Encrypt it, too", "store it as clear text");

    /// <exception cref="UsageException">Clear text would replace ciphertext.</exception>
    public static async Task CheckAsync(
        KvClient client, byte[] key, ReadOnlyMemory<byte> value, WriteOptions options, CtlContext context)
    {
        if (!context.Settings.WriteOrigin.IsManual || context.Settings.Insists) return;
        if (options.Condition == WriteCondition.IfAbsent || value.IsEmpty || IsCiphertext(value.Span)) return;
        var isFast = options.Mode == WriteMode.Fast;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.Interrupted);
        limit.CancelAfter(isFast ? s_fastTimeout : context.Settings.Timeout / 4);
        try
        {
            var read = new ReadOptions(ReadConsistency.Local, WireRevision.None);
            var stored = await client.GetAsync(key.AsMemory(), read, limit.Token);
            if (IsCiphertext(stored.Value.Span)) Doubt.Refuse(s_disclosure, context);
        }
        catch (Exception failure) when (failure is KvException or OperationCanceledException)
        {
            // A put needs no read. The write itself reports an interruption, or a cluster that does not answer.
        }
    }

    private static bool IsCiphertext(ReadOnlySpan<byte> value) =>
        AgeFile.Of(value) is not null || ForeignCiphertext.Of(value) is not null;
}
