using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>
/// What git ignores and tracks below a directory, by real paths. Each submodule and each nested repository has its own
/// rules. Where git cannot be asked, the patterns only suggest that it ignores a file, because it may track it.
/// </summary>
internal sealed class GitRules(CancellationToken cancellation)
{
    private readonly HashSet<string> _ignored = [];
    private readonly HashSet<string> _tracked = [];

    /// <summary>For each directory that was entered: why git does not answer for it, or null.</summary>
    private readonly Dictionary<string, string?> _silences = [];

    private readonly List<(string Folder, string File, PathPatterns Patterns)> _guesses = [];

    /// <summary>Whether a file only keeps an empty directory in git.</summary>
    public static bool IsPlaceholder(string path) => Path.GetFileName(path) is ".gitkeep" or ".keep" or ".gitignore";

    /// <summary>Returns the nearest directory at or above a real path that has a .git, or null.</summary>
    public static string? WorkTreeOf(string folder) => Above(folder).FirstOrDefault(HasRepository);

    /// <summary>Reads the rules of a directory. The first call names the source.</summary>
    public async Task EnterAsync(string folder)
    {
        if (_silences.ContainsKey(folder)) return;
        if (_silences.Count == 0 || HasRepository(folder))
        {
            _silences[folder] = await AskAsync(folder);
        }
        else
        {
            // A link may lead to a directory before the walk has reached its parent.
            var parent = Path.GetDirectoryName(folder)!;
            await EnterAsync(parent);
            _silences[folder] = _silences[parent];
        }

        if (_silences[folder] is not null) Guess(folder, ".gitignore", folder);
    }

    public bool Ignores(string path) => _ignored.Count > 0 && Above(path).Any(_ignored.Contains);

    public bool Tracks(string path) => _tracked.Contains(path);

    /// <summary>Returns the end of a sentence about a file that git may ignore, or null.</summary>
    public string? DoubtOf(string path) => (
        from guess in _guesses
        where path.StartsWith(guess.Folder + '/', StringComparison.Ordinal) && !IsPlaceholder(path)
        let silence = _silences.GetValueOrDefault(Path.GetDirectoryName(path)!)
        where silence is not null && guess.Patterns.Select(path[(guess.Folder.Length + 1)..], isDirectory: false)
        select $"is listed in {guess.File}, and git cannot say whether it tracks it ({silence}): "
            + "run sync where git works, or leave the file out with --exclude").FirstOrDefault();

    private static bool HasRepository(string folder) => Path.Exists(Path.Join(folder, ".git"));

    private static IEnumerable<string> Above(string path)
    {
        for (var next = path; next is not null; next = Path.GetDirectoryName(next)) yield return next;
    }

    /// <returns>Why git does not answer, or null.</returns>
    private async Task<string?> AskAsync(string folder)
    {
        if (WorkTreeOf(folder) is not { } root) return "the directory is in no work tree";
        try
        {
            var tracked = (await GitIndex.ReadAsync(folder, withSubmodules: false, cancellation)).Files;
            _tracked.UnionWith(tracked.Select(name => Path.Join(folder, name)));
            if (_silences.Count == 0 && tracked.All(IsPlaceholder) && await IsIgnoredAsWholeAsync(folder)) return null;
            var ignored = await GitIndex.UntrackedAsync(folder, ignored: true, cancellation);
            _ignored.UnionWith(ignored.Select(name => Path.Join(folder, name.TrimEnd('/'))));
            return null;
        }
        catch (IOException failure)
        {
            Guess(root, ".git/info/exclude", folder);
            foreach (var above in Above(folder).Skip(1).TakeWhile(above => above.Length >= root.Length))
                Guess(above, ".gitignore", folder);
            return failure.Message;
        }
    }

    /// <summary>A user who names such a directory, as the output of a build, means its files.</summary>
    private async Task<bool> IsIgnoredAsWholeAsync(string folder) =>
        await GitIndex.IgnoresAnyNameAsync(folder, cancellation)
        && (await GitIndex.UntrackedAsync(folder, ignored: false, cancellation)).All(IsPlaceholder);

    /// <param name="entered">The patterns do not count if they cover this directory as a whole.</param>
    private void Guess(string folder, string file, string entered)
    {
        var path = Path.Join(folder, file);
        if (FileStatus.Of(path) is not { IsRegularFile: true }) return;
        var patterns = new PathPatterns(
            [.. InputFile.ReadLines(path).Select(line => line.Trim()).Where(line => line is not ("" or ['#', ..]))]);
        if (entered == folder || !patterns.Select(Path.GetRelativePath(folder, entered), isDirectory: true))
            _guesses.Add((folder, file, patterns));
    }
}
