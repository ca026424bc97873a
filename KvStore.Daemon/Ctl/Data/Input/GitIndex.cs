using System.ComponentModel;
using System.Diagnostics;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>The files that git tracks below a directory, by their relative paths.</summary>
/// <param name="NotCheckedOut">Those that a sparse checkout leaves out.</param>
internal sealed record GitIndex(HashSet<string> NotCheckedOut)
{
    /// <summary>Returns null if the directory is in no work tree, or git is missing or refuses it.</summary>
    public static async Task<GitIndex?> ReadAsync(string directory, CancellationToken cancellation)
    {
        // The repository's configuration could name a program for the file system monitor.
        var start = new ProcessStartInfo("git", ["-c", "core.fsmonitor=false", "-C", directory, "ls-files", "-t", "-z"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        try
        {
            using var git = Process.Start(start)!;
            var output = await Task.WhenAll(git.StandardOutput.ReadToEndAsync(cancellation), git.StandardError.ReadToEndAsync(cancellation));
            await git.WaitForExitAsync(cancellation);
            var entries = output[0].Split('\0', StringSplitOptions.RemoveEmptyEntries);
            return git.ExitCode != 0 ? null : new GitIndex([.. entries.Where(entry => entry[0] == 'S').Select(entry => entry[2..])]);
        }
        catch (Win32Exception)
        {
            return null;
        }
    }
}
