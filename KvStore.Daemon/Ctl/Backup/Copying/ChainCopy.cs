using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>Compares a local chain with its copy, and finds the verified files that continue the copy.</summary>
/// <param name="stored">The sizes of the remote's files by name, as far as they are known.</param>
internal sealed class ChainCopy(SnapshotChain chain, Rclone remote, Dictionary<string, long> stored)
{
    private readonly string _folder = $"{Path.GetFileName(chain.IncrementsPath)}/";
    private readonly HashSet<ChainFile> _copied = [];

    /// <summary>The name of the last file up to which the copy has no gap, or empty.</summary>
    public string LastFile => chain.Files.TakeWhile(_copied.Contains).Select(NameOf).LastOrDefault("");

    /// <summary>Returns the path of a file relative to the directory.</summary>
    public static string NameOf(ChainFile file) =>
        string.Join('/', file.Path.Split('/').TakeLast(file.Number == 0 ? 1 : 2));

    public void Add(ChainFile file) => _copied.Add(file);

    /// <summary>Returns the files to upload in their order, and why the files after them cannot be copied.</summary>
    /// <param name="lastFile">The <see cref="LastFile"/> of an earlier run. Null lists the increments instead.</param>
    public async Task<(List<ChainFile> Files, string? Problem)> PlanAsync(string? lastFile)
    {
        var conflict = Trust(lastFile) ? null : await CompareAsync();
        if (conflict is not null || chain.Files.All(_copied.Contains)) return ([], conflict);
        var (points, problem) = chain.Inspect(file => _copied.Contains(file) ? Skim(file) : Verify(file));
        return ([.. chain.Files.Take(points.Count).Where(file => !_copied.Contains(file))], problem);
    }

    /// <summary>The mark makes the next save begin a new chain.</summary>
    private static FileSummary Verify(ChainFile file)
    {
        var summary = FileSummary.Read(file, SnapshotBlockReader.AllBytes);
        if (summary.Failure is SnapshotException) CorruptionMark.Update(file.Path, isCorrupt: true);
        return summary;
    }

    /// <summary>
    /// Summarizes a file that the remote has. It ignores local damage, so that later files are still copied.
    /// </summary>
    private static FileSummary Skim(ChainFile file) => FileSummary.Read(file, default) with { Failure = null };

    /// <summary>Returns false if the top level of the remote contradicts the earlier run.</summary>
    private bool Trust(string? lastFile)
    {
        var files = chain.Files.ToList();
        var last = files.FindIndex(file => NameOf(file) == lastFile);
        if (last < 0 || stored.GetValueOrDefault(NameOf(files[0]), -1) != files[0].Bytes) return false;
        if (last > 0 && !stored.ContainsKey(_folder)) return false;
        _copied.UnionWith(files.Take(last + 1));
        return true;
    }

    /// <summary>Returns a problem if the remote has other files in the place of this chain's.</summary>
    private async Task<string?> CompareAsync()
    {
        var increments = stored.ContainsKey(_folder) ? await remote.ListAsync(_folder) : [];
        foreach (var (name, bytes) in increments) stored[name] = bytes;
        var numbered = increments.Keys.Select(ChainFile.Increment).OfType<ChainFile>().ToLookup(file => file.Number);
        foreach (var file in chain.Files)
        {
            var name = NameOf(file);
            if (!stored.TryGetValue(name, out var bytes))
            {
                if (numbered[file.Number].FirstOrDefault() is { } other) return Conflict(other.Path, file);
            }
            else if (bytes == file.Bytes || Verify(file).Failure is not null) _copied.Add(file);
            else if (bytes > file.Bytes || !await BeginsLikeAsync(file)) return Conflict(name, file);
        }

        return null;
    }

    /// <summary>A shorter file with the same head, and so with the same random id, is an incomplete copy.</summary>
    private async Task<bool> BeginsLikeAsync(ChainFile file)
    {
        var head = await remote.ReadHeadAsync(NameOf(file));
        var own = new byte[head.Length];
        await using var input = File.OpenRead(file.Path);
        await input.ReadExactlyAsync(own);
        return own.AsSpan().SequenceEqual(head);
    }

    private string Conflict(string name, ChainFile file) => $"{remote.PathOf(name)} is not a copy of {file.Path}";
}
