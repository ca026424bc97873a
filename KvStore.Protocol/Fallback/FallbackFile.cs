using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Fallback;

/// <summary>
/// Keeps a service's last good records, for `kvctl exec` and the configuration provider
/// (docs/decisions/050-fallback-file.md). A problem with the file is only a warning, and shows none of its content.
/// Any thread.
/// </summary>
internal sealed class FallbackFile(
    string path, KvClientOptions cluster, IReadOnlyList<byte[]> prefixes, Action<string> warn)
{
    private readonly Lock _gate = new();
    private readonly string _fullPath = Path.GetFullPath(path);
    private readonly UInt128 _origin = FallbackCopy.OriginOf(cluster, prefixes);
    private string? _lastWarning;

    /// <summary>The content of FILE, while <see cref="Copy"/> is that of FILE.untried.</summary>
    private FallbackCopy? _older;

    private FallbackCopy? _unwritten;
    private bool _isProven;
    private long _writtenAt;
    private UInt128 _acceptedBy;
    private UInt128 _refusedBy;
    private bool _hasMetOtherCluster;

    /// <summary>Whether the last failure was a refusal of the token, and no outage.</summary>
    private bool _isRefused;

    public static TimeSpan RetryPause => TimeSpan.FromSeconds(10);

    /// <summary>Whether the caller saves values before a program has worked with them, as plain `exec` does.</summary>
    public bool SavesUntried { get; init; }

    /// <summary>The words of the command that proves the values. Null if no command does.</summary>
    public IReadOnlyList<byte[]>? Command { get; init; }

    /// <summary>Whether <see cref="Command"/> has proven the copy that was loaded.</summary>
    public bool IsProvenByCommand { get; private set; }

    /// <summary>How long the command that has proven the copy took to start, or null.</summary>
    public TimeSpan? StartTime { get; private set; }

    public TimeProvider Clock { get; init; } = TimeProvider.System;

    /// <summary>Repeats a refused read with a cluster id.</summary>
    public Func<UInt128, CancellationToken, Task<ClusterAnswer>> AskAgain { get; init; } =
        (id, cancellation) => RefusalCheck.AskAsync(cluster with { ClusterId = id }, prefixes, cancellation);

    /// <summary>What was last loaded or given to <see cref="Save"/>, even if it could not be written.</summary>
    public FallbackCopy? Copy { get; private set; }

    /// <summary>Why the last write has failed, or null.</summary>
    public string? Problem { get; private set; }

    /// <summary>The time until <see cref="RetryIfDue"/> has work. Null if nothing has failed.</summary>
    public TimeSpan? UntilRetry => Problem is null ? null : RetryPause - Clock.GetElapsedTime(_writtenAt);

    private ReadOnlySpan<byte> Secret => cluster.Credentials is { } credentials ? credentials.Secret.Span : [];

    /// <summary>Sets and returns <see cref="Copy"/>. The caller must validate it, as it does the cluster's records.</summary>
    public FallbackCopy? Load()
    {
        lock (_gate) Warn(Attempt("read", "let this user read it, or delete it", LoadFrom));
        return Copy;
    }

    /// <summary>Continues with the older copy, if two were loaded, and else without one.</summary>
    public void Reject(string reason)
    {
        lock (_gate)
        {
            Warn($"ignoring the fallback file '{path}{(_older is null ? "" : ".untried")}': {reason}; "
                + "let the program run while the cluster is up, which replaces the file");
            (Copy, _older) = (_older, null);
        }
    }

    /// <summary>Records that a cluster has let the secret read all prefixes.</summary>
    public void OnAccepted(UInt128 clusterId)
    {
        lock (_gate)
        {
            if (clusterId == _acceptedBy) return;
            (_acceptedBy, _refusedBy, _hasMetOtherCluster) = (clusterId, 0, false);
            if (Copy is not null) Write();
        }
    }

    /// <param name="records">Those of each prefix, as the cluster stores them.</param>
    public void Save(ScanRecord[][] records, TimeSpan? startTime = null)
    {
        lock (_gate)
        {
            _unwritten = Copy = new FallbackCopy(_origin, Clock.GetUtcNow(), records);
            (_isProven, StartTime) = (!SavesUntried, startTime);
            Write();
        }
    }

    /// <summary>A program has worked with <see cref="Copy"/>, which may come from 0.5.0 or from plain `exec`.</summary>
    public void MarkProven()
    {
        lock (_gate)
        {
            if (_isProven || SavesUntried) return;
            (_unwritten, _isProven) = (Copy, true);
            Write();
        }
    }

    /// <summary>
    /// <see cref="Command"/> has finished by itself, so it may be a job, whose next run may be shorter.
    /// </summary>
    public void ForgetCommand()
    {
        lock (_gate) _ = Attempt("write", "", stored => stored.DeleteCommand(ProvenCommand.Encode(Command!)));
    }

    public void RetryIfDue()
    {
        lock (_gate)
        {
            if (UntilRetry <= TimeSpan.Zero) Write();
        }
    }

    /// <summary>A refusal names no cluster, so this asks again with the id of the one that has accepted last.</summary>
    /// <returns>The outage that a refusal turns out to be. Null if the failure stands.</returns>
    public async Task<KvException?> OutageBehindAsync(Exception failure, CancellationToken cancellation)
    {
        // Without a pinned key, any server could claim that the client needs a token.
        if (!RefusalCheck.IsRefusal(failure) || cluster.Credentials is null) return null;
        var outage = await OutageBehindRefusalAsync(cancellation).ConfigureAwait(false);
        lock (_gate) _isRefused = outage is null;
        return outage;
    }

    /// <summary>
    /// Deletes the files if <see cref="OutageBehindAsync"/> has seen the recorded cluster refuse the recorded secret.
    /// After another refusal, it warns that they stay.
    /// </summary>
    public void DeleteIfRefused()
    {
        lock (_gate)
        {
            if (_refusedBy != 0)
            {
                Warn(Attempt("delete", "delete it yourself, because the token is refused", DeleteFrom));
                (Copy, _unwritten, Problem) = (null, null, null);
                (_acceptedBy, _refusedBy) = (0, 0);
            }

            if (_isRefused) _ = Attempt("read", "", WarnIfKept);
            _isRefused = false;
        }
    }

    private void WarnIfKept(StoredCopies stored)
    {
        if (!Fits(stored.Main)) return;
        Warn($"the token is refused, but the fallback file '{path}' stays, and a start in an outage would use it; "
            + "if the token is revoked, delete that file");
    }

    private async Task<KvException?> OutageBehindRefusalAsync(CancellationToken cancellation)
    {
        var clusterId = KnownClusterId();
        if (clusterId == 0) return null;
        var answer = await AskAgain(clusterId, cancellation).ConfigureAwait(false);
        lock (_gate)
        {
            if (answer == ClusterAnswer.Refused) _refusedBy = clusterId;
            if (answer != ClusterAnswer.None) _hasMetOtherCluster = answer == ClusterAnswer.WrongCluster;
            if (answer == ClusterAnswer.Accepted) return new(KvError.Unavailable, "only some nodes accept the token");
            if (!_hasMetOtherCluster) return null;
        }

        return new KvException(KvError.Unavailable, "a new cluster answers, and refuses the token")
        {
            Advice = "restore its snapshot, or restart with one of its tokens",
        };
    }

    private UInt128 KnownClusterId()
    {
        lock (_gate)
        {
            var recorded = UInt128.Zero;
            _ = Attempt("read", "", stored =>
            {
                // A second process with this secret may have reached a restored cluster first.
                var counts = _acceptedBy == 0 || stored.Accepted.Is(stored.Accepted.ClusterId, Secret);
                if (counts && (Fits(stored.Main) || Fits(stored.Untried))) recorded = stored.Accepted.ClusterId;
            });
            return recorded == 0 || Problem is not null ? _acceptedBy : recorded;
        }
    }

    private void LoadFrom(StoredCopies stored)
    {
        if (!stored.Exists) return;
        var main = Fits(stored.Main) ? stored.Main : null;
        var isUntried = SavesUntried && Fits(stored.Untried) && !(main?.SavedAt > stored.Untried!.SavedAt);
        var file = isUntried ? stored.UntriedFile : stored.MainFile;
        if (file.Exposure() is { } exposure)
        {
            Warn($"another user can write the fallback file '{file}', and so choose the program's values: "
                + $"{exposure}; give it to this user with mode 0600, in a folder that no other user can write");
        }

        (Copy, _older) = isUntried ? (stored.Untried, main) : (main, null);
        _isProven = stored.IsProven;
        IsProvenByCommand = _isProven && Command is not null && stored.HasCommand(ProvenCommand.Encode(Command));
        StartTime = _isProven ? stored.StartTime : null;
        if (Copy is not null) return;
        Reject(stored.Main is { } other && other.Origin != _origin
            ? "it is for other prefixes, another cluster or an earlier cluster key"
            : "it is damaged, or from a later release");
    }

    private void DeleteFrom(StoredCopies stored)
    {
        if (!stored.Accepted.Is(_refusedBy, Secret)) return;
        if (Fits(stored.Untried)) stored.DeleteUntried();

        // The token may still read the prefixes of another copy.
        if (!Fits(stored.Main)) return;
        stored.DeleteAll();
        Warn($"deleted the fallback file '{path}', because the token is refused");
    }

    private void Write()
    {
        var hadProblem = Problem is not null;
        Problem = Attempt(
            "write", "give it a writable folder with free space, such as a unit's CacheDirectory=", WriteTo);
        _writtenAt = Clock.GetTimestamp();
        if (Problem is null) (_unwritten, _lastWarning) = (null, null);
        Warn(Problem ?? (hadProblem ? $"the fallback file '{path}' can be written again" : null));
    }

    private void WriteTo(StoredCopies stored)
    {
        var isRecorded = _acceptedBy == 0 || stored.Accepted.Is(_acceptedBy, Secret);
        var accepted = isRecorded ? stored.Accepted : Acceptance.Of(_acceptedBy, Secret);
        if (_unwritten is { } untried && SavesUntried && stored.IsProven)
        {
            // These values are the newer ones, even if the clock has gone back.
            var savedAt = stored.Main!.SavedAt > untried.SavedAt ? stored.Main.SavedAt : untried.SavedAt;
            stored.ReplaceUntried(Encoded(untried with { SavedAt = savedAt }));
        }
        else if (_unwritten is { } copy && !(stored.IsProven && IsNewer(stored.Main, copy)))
        {
            stored.ReplaceMain(Encoded(copy), isProven: !SavesUntried, accepted);
            if (Fits(stored.Untried) && !IsNewer(stored.Untried, copy)) stored.DeleteUntried();
            if (!SavesUntried && IsNewer(stored.Main, copy)) stored.ReplaceUntried(Encoded(stored.Main!));
            if (!SavesUntried && Command is not null) stored.ReplaceCommand(ProvenCommand.Encode(Command, StartTime));
            return;
        }

        if (!isRecorded && Fits(stored.Main)) stored.ReplaceAcceptance(accepted);
    }

    private byte[] Encoded(FallbackCopy copy) => copy.Encode() ?? throw new InvalidDataException(
        $"cannot write the fallback file '{path}': the records have more than "
        + $"{FallbackCopy.MaxBytes >> 20} MiB; move large values to another prefix");

    /// <summary>Whether a second process has saved meanwhile. A time in the future comes from a wrong clock.</summary>
    private bool IsNewer(FallbackCopy? other, FallbackCopy own) =>
        Fits(other) && other!.SavedAt > own.SavedAt && other.SavedAt <= Clock.GetUtcNow();

    private bool Fits(FallbackCopy? copy) => copy?.Origin == _origin && copy.Records.Length == prefixes.Count
        && prefixes.Zip(copy.Records).All(part => part.Second.All(record => record.Key.Span.StartsWith(part.First)));

    /// <returns>The problem, or null.</returns>
    private string? Attempt(string verb, string remedy, Action<StoredCopies> action)
    {
        try
        {
            using var stored = new StoredCopies(_fullPath);
            action(stored);
            return null;
        }
        catch (InvalidDataException refusal)
        {
            return refusal.Message;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return $"cannot {verb} the fallback file '{path}': {PrivateFile.CauseOf(failure)}; {remedy}";
        }
    }

    private void Warn(string? warning)
    {
        if (warning is null || warning == _lastWarning) return;
        _lastWarning = warning;
        warn(warning);
    }
}
