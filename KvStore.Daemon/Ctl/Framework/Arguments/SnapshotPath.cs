using System.Text.RegularExpressions;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Input;

namespace KvStore.Daemon.Ctl.Framework.Arguments;

/// <summary>The path of a snapshot, as an argument gives it.</summary>
internal static partial class SnapshotPath
{
    /// <exception cref="UsageException">It is empty, or names a remote.</exception>
    public static string Of(string argument)
    {
        if (argument.Length == 0) throw new UsageException("the path is empty");
        var first = argument.Split('/')[0];
        if (!TimeOfDay().Replace(first, "").Contains(':') || Path.Exists(first)) return argument;
        throw new UsageException(
            $"'{argument}' looks like a remote, but only local paths work: copy the files with rclone, or give - and "
            + $"use a pipe. For a local file of that name, write ./{argument}");
    }

    /// <summary>The name of an input in messages.</summary>
    public static string Spoken(string path) => path == "-" ? "standard input" : path;

    /// <summary>The directory for data of the size of a snapshot. /tmp is often in memory.</summary>
    public static string TemporaryDirectory(CtlContext context) => context.Streams.Environment("TMPDIR") is { Length: > 0 } named ? named : "/var/tmp";

    /// <summary>Returns the chains of a directory, with their increments listed.</summary>
    /// <exception cref="UsageException">It has none, or cannot be read.</exception>
    public static SnapshotChain[] ChainsIn(string directory)
    {
        try
        {
            var chains = SnapshotDirectory.Chains(directory);

            // List the increments now, so that an unreadable folder gets the error below.
            foreach (var chain in chains) _ = chain.Increments;
            if (chains.Length > 0) return chains;
            throw new UsageException(File.Exists(Path.Combine(directory, SaverMark.FileName))
                ? $"'{directory}' has no snapshot: 'kvctl cluster status' names the member that has the newest one"
                : $"'{directory}' has no snapshot that 'kvctl snapshot save' has named");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"cannot list '{directory}': {(File.Exists(directory) ? "it is not a directory" : e.Message)}");
        }
    }

    /// <summary>Opens anything to read it once.</summary>
    /// <exception cref="UsageException">The file cannot be opened.</exception>
    public static FileStream Open(string path)
    {
        try
        {
            return InputFile.OpenRead(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"cannot read '{path}': {(Directory.Exists(path) ? "it is a directory" : e.Message)}");
        }
    }

    /// <summary>Scripts name their files by the output of `date`.</summary>
    [GeneratedRegex("[0-9]{2}(:[0-9]{2})+")]
    private static partial Regex TimeOfDay();
}
