using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>
/// One run of `snapshot copy`. It copies the newest chain first, and the files of a chain one by one, so that the copy
/// never has a gap. It lists only the top level of the remote, and takes the rest from the state of the last run. After
/// a new snapshot, a failure or an interruption, it compares all chains, and applies the retention. Each hour, it
/// compares the newest chain, because the remote may lose a file. A copy counts only once it is verified.
/// </summary>
/// <param name="record">Gets each new state. Null if no state is kept.</param>
internal sealed class DirectoryCopy(
    string directory, Rclone remote, CopyState state, Action<CopyState>? record, CtlContext context)
{
    private const long CompareEveryMs = 3_600_000;

    /// <summary>After so long in older chains, the run returns to the newest one, which grows meanwhile.</summary>
    private static readonly TimeSpan s_backlogTurn = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, string> _lastFiles = new(state.LastFiles);
    private readonly Dictionary<string, string> _problems = [];
    private readonly HashSet<string> _uploadedInTurn = [];
    private readonly CopyVerification _verification =
        new(remote, state.Verified, isTracked: record is not null, context.Streams.Time);

    private CopyState _state = state with { LastFiles = [] };
    private Dictionary<string, long> _stored = [];
    private int _files;
    private long _bytes;

    private TimeProvider Time => context.Streams.Time;

    public async Task<CopyDocument> RunAsync()
    {
        Record(_state);
        try
        {
            var copied = await CopyAsync();
            Record(_state with { LastFiles = _lastFiles });
            return copied;
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            Record(_state with { HasFailed = true });
            throw;
        }
    }

    private static string NameOf(SnapshotChain chain) => Path.GetFileName(chain.SnapshotPath);

    private void Record(CopyState next) => record?.Invoke(next with { Verified = _verification.Last });

    private async Task<CopyDocument> CopyAsync()
    {
        var chains = SnapshotPath.ChainsIn(directory);
        var comparesAll = !_lastFiles.Keys.ToHashSet().SetEquals(chains.Select(NameOf));
        if (comparesAll) _lastFiles.Clear();
        var nowMs = Time.GetUtcNow().ToUnixTimeMilliseconds();
        if (comparesAll || Math.Abs(nowMs - _state.ComparedMs) > CompareEveryMs)
        {
            _lastFiles.Remove(NameOf(chains[^1]));
            _state = _state with { ComparedMs = nowMs };
        }

        _stored = await remote.ListAsync("");
        var pruning = new RemotePruning(remote, _verification, context.Say);
        await pruning.DeleteUploadsAsync(_stored.Keys);
        while (!await TurnAsync(chains))
        {
            Record(_state);
            chains = SnapshotPath.ChainsIn(directory);
            _stored = await remote.ListAsync("");
        }

        if (comparesAll && _state.Keep is { } keep) await pruning.DeleteChainsAsync(_stored.Keys, chains, keep);
        return new CopyDocument(_files, _bytes, pruning.Deleted, [.. _problems.Values])
        {
            HasSurplus = pruning.HasSurplus,
        };
    }

    /// <summary>Returns false if older chains have files left.</summary>
    private async Task<bool> TurnAsync(SnapshotChain[] chains)
    {
        var beganMs = Time.GetUtcNow().ToUnixTimeMilliseconds();
        _uploadedInTurn.Clear();
        await CopyChainAsync(chains[^1], isDue: () => false);
        try
        {
            RequireCopied(chains[^1]);
            await _verification.RunIfDueAsync(chains[^1], _uploadedInTurn);
        }
        catch (KvException)
        {
            Record(_state with { HasFailed = true });
            await CopyOlderAsync(chains, isDue: () => false);
            throw;
        }

        var began = Time.GetTimestamp();
        var isDone = await CopyOlderAsync(chains, isDue: () => Time.GetElapsedTime(began) > s_backlogTurn);
        _state = _state with { CopiedMs = beganMs, HasFailed = false };
        return isDone;
    }

    private void RequireCopied(SnapshotChain newest)
    {
        if (!_problems.TryGetValue(NameOf(newest), out var problem)) return;
        throw new KvException(KvError.BadFile, $"the newest restore point is not copied: {problem}")
        {
            Advice = "the remote keeps its files. Save a snapshot now: 'sudo systemctl start kvd-snapshot'",
        };
    }

    private async Task<bool> CopyOlderAsync(SnapshotChain[] chains, Func<bool> isDue)
    {
        foreach (var chain in Enumerable.Reverse(chains).Skip(1))
            if (!await CopyChainAsync(chain, isDue)) return false;
        return true;
    }

    /// <summary>Returns false if it has stopped early because the newest chain is due.</summary>
    private async Task<bool> CopyChainAsync(SnapshotChain chain, Func<bool> isDue)
    {
        var copy = new ChainCopy(chain, remote, _stored);
        var (files, problem) = await copy.PlanAsync(_lastFiles.GetValueOrDefault(NameOf(chain)));
        if (problem is not null) _problems[NameOf(chain)] = SecretMask.Hide(problem);
        var uploaded = 0;
        foreach (var file in files)
        {
            await UploadAsync(new FileInfo(file.Path), ChainCopy.NameOf(file));
            copy.Add(file);
            uploaded++;
            if (isDue()) break;
        }

        // After a problem, record no progress, so that the next run compares the chain and reports it again.
        _lastFiles[NameOf(chain)] = problem is null ? copy.LastFile : "";
        return uploaded == files.Count;
    }

    private async Task UploadAsync(FileInfo file, string name)
    {
        var bytes = file.Length;
        await remote.UploadAsync(file, name, replaces: _stored.ContainsKey(name));
        _stored[name] = bytes;
        _uploadedInTurn.Add(name);
        (_files, _bytes) = (_files + 1, _bytes + bytes);
    }
}
