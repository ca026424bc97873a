using System.Text;
using KvStore.Daemon.Ctl.Framework.Children;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The files that git tracks below a directory, by their relative paths.</summary>
internal sealed class GitIndex
{
    /// <summary>In a hook, these would make git take the directory for the root of its work tree.</summary>
    private static readonly string[] s_hookVariables = ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"];

    private readonly HashSet<string> _folders = ["."];
    private readonly HashSet<string> _notCheckedOut = [];

    /// <summary>It also has links, and the directories of submodules.</summary>
    public HashSet<string> Files { get; } = [];

    /// <exception cref="IOException">The directory is in no work tree, or git is missing or refuses it.</exception>
    public static async Task<GitIndex> ReadAsync(string directory, bool withSubmodules, CancellationToken cancellation)
    {
        var index = new GitIndex();
        index.Add(await ListAsync(directory, ["-t"], cancellation));

        // This list alone would lack a submodule that is not checked out.
        if (withSubmodules) index.Add(await ListAsync(directory, ["-t", "--recurse-submodules"], cancellation));
        return index;
    }

    /// <summary>The untracked files that git ignores, or the others. A nested repository ends with a slash.</summary>
    public static Task<string[]> UntrackedAsync(string directory, bool ignored, CancellationToken cancellation) =>
        ListAsync(directory, ["-o", "--exclude-standard", .. ignored ? ["-i"] : (string[])[]], cancellation);

    /// <summary>Whether git would ignore a new file of an arbitrary name in a directory.</summary>
    public static async Task<bool> IgnoresAnyNameAsync(string directory, CancellationToken cancellation) =>
        await Git().StreamAsync(
            [.. OptionsFor(directory), "check-ignore", "-q", "--no-index", "0-any-name"], default,
            output => output.CopyToAsync(Stream.Null, cancellation), _ => { }, cancellation) == 0;

    /// <summary>Whether git tracks this file, or a file below this directory.</summary>
    public bool Has(string path) => Files.Contains(path) || _folders.Contains(path);

    /// <summary>Whether a sparse checkout leaves out this file, or a submodule or a link on the way to it.</summary>
    public bool LeavesOut(string path) =>
        _notCheckedOut.Contains(path) || (path.LastIndexOf('/') is > 0 and var end && LeavesOut(path[..end]));

    private static PipedProgram Git() =>
        (PipedProgram.Find("git") ?? throw new IOException("git is not in PATH")) with { Unset = s_hookVariables };

    /// <summary>The repository's configuration could name a program for the file system monitor.</summary>
    private static string[] OptionsFor(string directory) => ["-c", "core.fsmonitor=false", "-C", directory];

    private static async Task<string[]> ListAsync(string directory, string[] options, CancellationToken cancellation)
    {
        string[] arguments = [.. OptionsFor(directory), "ls-files", "-z", .. options];
        var list = await Git().RunAsync(arguments, default, cancellation);
        return Encoding.UTF8.GetString(list).Split('\0', StringSplitOptions.RemoveEmptyEntries);
    }

    private void Add(string[] entries)
    {
        foreach (var entry in entries)
        {
            var path = entry[2..];
            Files.Add(path);
            if (entry[0] == 'S') _notCheckedOut.Add(path);
            while (path.LastIndexOf('/') is > 0 and var end) _folders.Add(path = path[..end]);
        }
    }
}
