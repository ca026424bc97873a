using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Copying;

/// <summary>Runs rclone 1.60 or later, and turns its log into warnings and errors.</summary>
/// <param name="remote">The remote that the advice names.</param>
internal sealed class RcloneProgram(string remote, CtlContext context)
{
    private const int DirectoryNotFound = 3;
    private const string Install = "install it with 'sudo apt install rclone' or 'sudo dnf install rclone'";

    /// <summary>With its default retries, rclone takes many minutes to report an unreachable remote.</summary>
    private static readonly string[] s_options =
        ["--ask-password=false", "--retries=1", "--low-level-retries=3", "--contimeout=10s"];

    /// <summary>These write into the listings and files that kvctl reads. In 1.73, no option overrides them.</summary>
    private static readonly string[] s_progress = ["RCLONE_PROGRESS", "RCLONE_PROGRESS_TERMINAL_TITLE"];

    /// <summary>With the last one, rclone fails each command that copies nothing, such as a listing.</summary>
    private static readonly string[] s_ignored = [.. s_progress, "RCLONE_ERROR_ON_NO_TRANSFER"];

    private bool _hasWarned;

    /// <summary>rclone refuses --quiet together with these variables.</summary>
    private bool ShowsLog =>
        (context.Streams.Environment("RCLONE_VERBOSE") ?? context.Streams.Environment("RCLONE_LOG_LEVEL")) is not null;

    /// <summary>Says where the cause of a failure is, if rclone does not log to standard error.</summary>
    private string LogHint =>
        context.Streams.Environment("RCLONE_LOG_FILE") is { Length: > 0 } file ? $"(see rclone's log in {file})"
        : context.Streams.Environment("RCLONE_SYSLOG") is "true" or "1" ? "(see rclone's log in syslog)"
        : "";

    public static KvException Failure(string problem, string advice) =>
        new(KvError.BadFile, problem) { Advice = advice };

    /// <summary>Returns the whole output.</summary>
    /// <exception cref="KvException">rclone is missing, or has failed.</exception>
    public async Task<byte[]> RunAsync(string[] arguments, bool mayBeMissing = false)
    {
        using var output = new MemoryStream();
        await StreamAsync(arguments, pipe => pipe.CopyToAsync(output, context.Interrupted), mayBeMissing);
        return output.ToArray();
    }

    /// <param name="read">Must read the output to its end.</param>
    /// <exception cref="KvException">rclone is missing, or has failed.</exception>
    public async Task StreamAsync(string[] arguments, Func<Stream, Task> read, bool mayBeMissing = false)
    {
        var program = Find();
        string[] words = ShowsLog ? [.. s_options, .. arguments] : ["--quiet", .. s_options, .. arguments];
        string[] lastLines = [];
        int status;
        try
        {
            status = await program.StreamAsync(words, default, read, OnLine, context.Interrupted);
        }
        catch (IOException e)
        {
            throw Failure($"cannot run {program.Location}: {e.Message}", Install);
        }

        if (status == 0 || (mayBeMissing && status == DirectoryNotFound)) return;
        context.Interrupted.ThrowIfCancellationRequested();
        throw Failure(
            $"'rclone {arguments[0]}' has failed with status {status}: {string.Join(' ', lastLines)}{LogHint}",
            $"check the network, and the remote's configuration and permissions: try 'rclone lsf {remote}'. "
            + "No backup is lost, and the next run continues the copy");

        void OnLine(string line)
        {
            lastLines = [.. lastLines.TakeLast(1), line];
            Show(line);
        }
    }

    private void Show(string line)
    {
        if (ShowsLog) context.Say($"rclone: {RawArguments.Printable(line)}");
        if (_hasWarned || !line.Contains("Failed to save config", StringComparison.Ordinal)) return;
        _hasWarned = true;
        context.Say(
            "kvctl: rclone cannot save its configuration, and each attempt delays the copy. For sftp, set shell_type, "
            + "md5sum_command and sha1sum_command there. Otherwise put it in a directory that this user may write");
    }

    private PipedProgram Find()
    {
        var folders = (context.Streams.Environment("PATH") ?? "/usr/bin").Split(':').Where(Path.IsPathRooted);
        var path = folders.Select(folder => Path.Combine(folder, "rclone")).FirstOrDefault(File.Exists);
        return new PipedProgram(path ?? throw Failure("rclone is not installed", Install)) { Unset = s_ignored };
    }
}
