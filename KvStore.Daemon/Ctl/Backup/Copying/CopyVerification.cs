using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>
/// Reads the snapshot and the last increment of the newest chain back from the remote. Downloads cost money, so a
/// success counts for a day, and the failure of a large file for an hour.
/// </summary>
/// <param name="last">The result of an earlier run, if it is known.</param>
/// <param name="isTracked">Whether the next run gets <see cref="Last"/>.</param>
internal sealed class CopyVerification(Rclone remote, ReadBack? last, bool isTracked, TimeProvider time)
{
    private const long HourMs = 3_600_000, DayMs = 24 * HourMs;

    /// <summary>Each run can afford to download a file of this size.</summary>
    private const long SmallBytes = 1 << 20;

    private string? _verifiedInThisRun;

    public ReadBack? Last { get; private set; } = last;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Verifies the copy of a chain, unless the last result still counts.</summary>
    /// <param name="uploaded">The names of the files that were uploaded since that result.</param>
    /// <exception cref="KvException">The result is a failure.</exception>
    public async Task RunIfDueAsync(SnapshotChain chain, HashSet<string> uploaded)
    {
        if (IsDue(chain, uploaded)) await RunAsync(chain);
        ThrowIfFailed();
    }

    /// <summary>Verifies the copy of a chain, unless this run has done so.</summary>
    /// <exception cref="KvException">The result is a failure.</exception>
    public async Task RequireFreshAsync(SnapshotChain chain)
    {
        if (_verifiedInThisRun != chain.SnapshotPath) await RunAsync(chain);
        ThrowIfFailed();
    }

    /// <param name="id">The id of the local file. Null if that is damaged.</param>
    private static string? ProblemOf(Stream copy, UInt128? id)
    {
        try
        {
            var reader = new SnapshotReader(copy) { ReadsIncrements = true, Verified = SnapshotBlockReader.AllBytes };
            reader.SkipToEnd();
            return id is null || reader.Head.Id == id ? null : "it is another backup than the local file";
        }
        catch (SnapshotException e)
        {
            copy.CopyTo(Stream.Null);
            return e.Message;
        }
    }

    private bool IsDue(SnapshotChain chain, HashSet<string> uploaded)
    {
        var snapshot = chain.Files.First();
        if (uploaded.Contains(ChainCopy.NameOf(snapshot))) return true;
        if (Last is null) return isTracked || snapshot.Bytes <= SmallBytes;
        if (LastFileIn(chain) is not { } file) return true;
        var ageMs = Math.Abs(NowMs - Last.TimeMs);
        if (Last.Problem is null) return ageMs >= DayMs;
        return ageMs >= HourMs || file.Bytes <= SmallBytes || uploaded.Contains(Last.File);
    }

    private ChainFile? LastFileIn(SnapshotChain chain) =>
        chain.Files.FirstOrDefault(file => ChainCopy.NameOf(file) == Last?.File);

    private async Task RunAsync(SnapshotChain chain)
    {
        // A bad increment breaks the chain even when it is no longer the last one.
        var suspect = Last?.Problem is null ? null : LastFileIn(chain);
        ChainFile?[] files = [suspect, chain.Files.First(), chain.Files.Last()];
        var result = Last;
        foreach (var file in files.OfType<ChainFile>().Distinct())
        {
            result = new ReadBack(ChainCopy.NameOf(file), NowMs, await ProblemOfAsync(file));
            if (result.Problem is not null) break;
        }

        Last = result;
        _verifiedInThisRun = chain.SnapshotPath;
    }

    private async Task<string?> ProblemOfAsync(ChainFile file)
    {
        var id = FileSummary.Read(file, default).Id;
        try
        {
            string? problem = null;
            await remote.DownloadAsync(ChainCopy.NameOf(file), copy => problem = ProblemOf(copy, id));
            return problem;
        }
        catch (KvException failure)
        {
            // In an encrypted remote, rclone itself finds the corruption.
            return failure.Message;
        }
    }

    private void ThrowIfFailed()
    {
        if (Last is not { Problem: { } problem }) return;
        throw RcloneProgram.Failure(
            $"{remote.PathOf(Last.File)} has failed its verification: {problem}",
            "the remote keeps its older chains. Check that the credentials may read the file. If it is corrupt, "
            + "delete it, and the next run uploads it again. Or save a snapshot: 'sudo systemctl start kvd-snapshot'");
    }
}
