using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Fallback;

/// <summary>
/// Keeps a service's last good records, for `kvctl exec` and the configuration provider
/// (docs/decisions/050-fallback-file.md). A problem with the file is only a warning, and shows none of its content.
/// One caller at a time.
/// </summary>
internal sealed class FallbackFile(
    string path, KvClientOptions cluster, IReadOnlyList<byte[]> prefixes, Action<string> warn)
{
    private readonly PrivateFile _file = new(Path.GetFullPath(path));
    private readonly UInt128 _origin = FallbackCopy.OriginOf(cluster, prefixes);
    private string? _lastWarning;

    /// <summary>What was last loaded or given to <see cref="Save"/>, even if it could not be written.</summary>
    public FallbackCopy? Copy { get; private set; }

    /// <summary>Sets and returns <see cref="Copy"/>. The caller must validate it, as it does the cluster's records.</summary>
    public FallbackCopy? Load()
    {
        Attempt("read", "let this user read it, or delete it", () =>
        {
            if (!IsOwn(FallbackCopy.MaxBytes + 1, out var bytes) || bytes is null) return;
            if (_file.Exposure() is { } exposure)
            {
                Warn($"another user can write the fallback file '{path}', and so choose the program's values: "
                    + $"{exposure}; give it to this user with mode 0600, in a folder that no other user can write");
            }

            var copy = FallbackCopy.Decode(bytes);
            if (copy is not null && copy.Origin != _origin)
                Reject("it is for other prefixes, another cluster or an earlier cluster key");
            else if (copy is null || !HasOnlyOwnKeys(copy)) Reject("it is damaged, or from a later release");
            else Copy = copy;
        });
        return Copy;
    }

    /// <summary>Continues without the copy.</summary>
    public void Reject(string reason)
    {
        Copy = null;
        Warn($"ignoring the fallback file '{path}': {reason}; "
            + "let the program run while the cluster is up, which replaces the file");
    }

    /// <param name="records">Those of each prefix, as the cluster stores them.</param>
    public void Save(ScanRecord[][] records)
    {
        Copy = new FallbackCopy(_origin, DateTimeOffset.UtcNow, records);
        if (Copy.Encode() is not { } bytes)
        {
            Warn($"cannot write the fallback file '{path}': the records have more than "
                + $"{FallbackCopy.MaxBytes >> 20} MiB; move large values to another prefix");
            return;
        }

        Attempt("write", "give it a writable folder with free space, such as a unit's CacheDirectory=", () =>
        {
            if (!IsOwn(FallbackCopy.Magic.Length, out _)) return;
            _file.Replace(bytes);
            _lastWarning = null;
        });
    }

    /// <summary>
    /// Deletes the copy if the cluster has refused the token. Only a server with the pinned key can cause that: any
    /// other could claim that the key is retired, or that a client without a token needs one.
    /// </summary>
    public void DeleteIfRefused(Exception? failure)
    {
        if (failure is not KvException { Code: KvError.Unauthorized, HasOtherKey: false }) return;
        if (cluster.Credentials is null) return;
        Copy = null;
        Attempt("delete", "delete it yourself, because the token is refused", () =>
        {
            if (IsOwn(FallbackCopy.Magic.Length, out _) && _file.Delete())
                Warn($"deleted the fallback file '{path}', because the token is refused");
        });
    }

    private bool HasOnlyOwnKeys(FallbackCopy copy) => copy.Records.Length == prefixes.Count
        && prefixes.Zip(copy.Records).All(part => part.Second.All(record => record.Key.Span.StartsWith(part.First)));

    /// <summary>Whether the path is free, or names a fallback file. A mistyped path must cost no other file.</summary>
    private bool IsOwn(int maxBytes, out byte[]? head)
    {
        head = _file.Head(maxBytes);
        if (head is null || head.AsSpan().StartsWith(FallbackCopy.Magic)) return true;
        Warn($"ignoring '{path}', and saving nothing: it is a link, is damaged, or is no fallback file; "
            + "delete it, or name another path");
        return false;
    }

    private void Attempt(string verb, string remedy, Action action)
    {
        try
        {
            action();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Warn($"cannot {verb} the fallback file '{path}': {failure.Message.TrimEnd('.')}; {remedy}");
        }
    }

    private void Warn(string warning)
    {
        if (warning != _lastWarning) warn(warning);
        _lastWarning = warning;
    }
}
