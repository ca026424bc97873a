using KvStore.Daemon.Config;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>Tells a file that a sparse checkout leaves out from a deleted one. Each submodule has its own checkout.</summary>
/// <param name="source">The real path of the synchronised directory.</param>
internal sealed class SparseCheckouts(string source, CancellationToken cancellation)
{
    private const string GitDirField = "gitdir: ";

    /// <summary>For the root of each work tree: why it lacks a path.</summary>
    private readonly Dictionary<string, Func<string, string?>> _causes = [];

    /// <param name="folder">The real path of a directory in the source.</param>
    /// <param name="name">The relative path of a file that this directory lacks.</param>
    /// <returns>Null unless a sparse checkout leaves the file out.</returns>
    public async Task<string?> CauseAsync(string folder, string name)
    {
        if (GitRules.WorkTreeOf(folder) is not { } root) return null;
        if (!_causes.TryGetValue(root, out var causeOf)) _causes[root] = causeOf = await ReadAsync(root);
        return causeOf(Path.Join(folder, name));
    }

    private static string Below(string folder, string path) => path[folder.Length..].TrimStart('/');

    private static string[] LinesOf(string path) =>
        File.Exists(path) ? Array.ConvertAll(InputFile.ReadLines(path), line => line.Trim()) : [];

    /// <summary>Reads what a work tree checks out, without git. Null if it is not sparse.</summary>
    private static PathPatterns? PatternsOf(string root)
    {
        var git = Path.Join(root, ".git");
        if (LinesOf(git) is [var link, ..] && link.StartsWith(GitDirField, StringComparison.Ordinal))
            git = Path.Combine(root, link[GitDirField.Length..]);
        var patterns = Path.Join(git, "info/sparse-checkout");
        if (!File.Exists(patterns)) return null;

        // `git sparse-checkout disable` leaves the patterns behind.
        var setting = LinesOf(Path.Join(git, "config")).Concat(LinesOf(Path.Join(git, "config.worktree")))
            .LastOrDefault(line => line.StartsWith("sparseCheckout =", StringComparison.OrdinalIgnoreCase));
        var isDisabled = setting?.EndsWith("false", StringComparison.Ordinal) == true;
        return isDisabled ? null : new PathPatterns(LinesOf(patterns));
    }

    private async Task<Func<string, string?>> ReadAsync(string root)
    {
        try
        {
            var top = root.Length > source.Length ? root : source;
            var index = await GitIndex.ReadAsync(top, withSubmodules: false, cancellation);
            return path => index.LeavesOut(Below(top, path)) ? "a sparse checkout lacks files that git tracks" : null;
        }
        catch (IOException failure)
        {
            // git may have refused another user's repository. Read the patterns without it.
            var patterns = PatternsOf(root);
            var cause = $"a sparse checkout may lack files, and git cannot list them ({failure.Message})";
            return path => patterns?.Select(Below(root, path), isDirectory: false) == false ? cause : null;
        }
    }
}
