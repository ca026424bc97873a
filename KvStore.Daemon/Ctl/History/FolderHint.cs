using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.History;

/// <summary>Notices a folder where a command of key histories expects a key. Other commands take a prefix in that place.</summary>
internal static class FolderHint
{
    /// <summary>Reads the history of a key.</summary>
    /// <param name="command">The command, which has the option --prefix.</param>
    /// <exception cref="KvException">The key has no changes, but keys below it have.</exception>
    public static async Task<KeyHistory> ReadKeyAsync(KeyHistoryReader reader, byte[] key, long sinceMs, string command)
    {
        KeyHistory history;
        try
        {
            history = await reader.ReadAsync(key, sinceMs);
        }
        catch (KvException missing) when (missing.Code == KvError.NotFound)
        {
            await RefuseFolderAsync(reader, key, command);
            throw;
        }

        if (history.Changes.Count == 0) await RefuseFolderAsync(reader, key, command);
        return history;
    }

    private static async Task RefuseFolderAsync(KeyHistoryReader reader, byte[] key, string command)
    {
        var folder = KeyPrefix.EndsWithinName(key) && key.Length < Limits.KeyBytes ? [.. key, (byte)'/'] : key;
        if (await FirstChangedAsync(reader, folder) is not { } below) return;
        var (name, prefix) = (KeyText.Display(key), KeyEncoding.ForShell(folder));
        throw new KvException(KvError.NotFound, $"'{name}' is no key, but keys below it have changed, such as '{KeyText.Display(below.Span)}'")
        {
            Advice = $"for all of them, use \"kvctl {command} --prefix {prefix}\"",
        };
    }

    private static async Task<ReadOnlyMemory<byte>?> FirstChangedAsync(KeyHistoryReader reader, byte[] prefix)
    {
        try
        {
            await foreach (var (_, page) in reader.PagesAsync(new KeyHistoryRequest(HistoryScope.Prefix, prefix) { OmitsValues = true }))
                if (page.Keys is [var first, ..]) return first.Key;
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            // The hint is optional. The search fails without a policy, or while another partition is down.
        }

        return null;
    }
}
