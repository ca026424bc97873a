using System.CommandLine;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Backup.Copying;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot copy DIR REMOTE`: copies the chains of a directory with rclone. It contacts no node.</summary>
internal sealed class SnapshotCopyCommand : CtlCommand
{
    private readonly Argument<string> _directory = Parameters.Operand("DIR", "a directory of snapshots");
    private readonly Argument<string> _remote =
        Parameters.Operand("REMOTE", "a directory of rclone, as NAME:PATH or an absolute path");
    private readonly Option<long?> _keep = Parameters.Number(
        "--keep", "N", "delete all but the N newest snapshots in REMOTE, unless DIR has them", 1, 10_000);
    private readonly Option<bool> _track =
        Parameters.Flag("--track", "record the copy in DIR, for the node to report its age, and to save requests");

    public SnapshotCopyCommand()
        : base("copy", "copy new backups to a remote with rclone", "kvctl snapshot copy /var/lib/kvd-snapshots vault:")
    {
        Arguments.Add(_directory);
        Arguments.Add(_remote);
        AddOptions(_keep, _track);
    }

    public override string Details =>
        "It verifies each file before the upload, and never replaces a complete copy. "
        + "It exits with 10 if it has copied the newest chain, but not all of an older one.";

    public override bool WarnsOfFallback => false;

    public override bool IsService => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var directory = SnapshotPath.Of(parse.GetRequiredValue(_directory));
        var (remote, keep, tracks) = (parse.GetRequiredValue(_remote), parse.GetValue(_keep), parse.GetValue(_track));
        if (tracks) ServiceUser.AssumeFor(directory);
        var state = (tracks ? CopyState.Read(directory) : null) ?? CopyState.Empty;
        if (state.Remote != remote) state = CopyState.Empty with { Remote = remote };
        if (state.Keep != keep) state = state with { Keep = keep, LastFiles = [] };
        if (ProblemOf(remote, directory) is { } problem)
        {
            Record(state with { HasFailed = true });
            throw new UsageException(problem);
        }

        var rclone = new Rclone(remote, context.Streams.Environment("PATH") ?? "/usr/bin", context.Interrupted);
        try
        {
            var copied = await new DirectoryCopy(directory, rclone, state, Record, context).RunAsync();
            context.Print(copied.Json(), copied.Text());
            return copied.Problems.Count == 0 ? ExitCode.Done : ExitCode.Partial;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new KvException(KvError.BadFile, e.Message);
        }

        void Record(CopyState next)
        {
            if (tracks) next.Write(directory, context.Say);
        }
    }

    /// <summary>rclone would take a mistyped remote for a local directory, and succeed.</summary>
    private static string? ProblemOf(string remote, string directory)
    {
        if (remote.Split('/')[0].Contains(':')) return null;
        if (!Path.IsPathRooted(remote)) return $"'{remote}' is no remote: write NAME:PATH, or an absolute path";
        if (IdOf(directory) is not { } own) return null;
        var parents = new List<(uint Major, uint Minor, ulong Inode)>();
        for (var path = Path.GetFullPath(remote); path is not null; path = Path.GetDirectoryName(path))
            if (IdOf(path) is { } parent) parents.Add(parent);
        if (parents.Contains(own)) return $"'{remote}' is within '{directory}': name a place on another host";
        if (parents is not [var nearest, ..] || (nearest.Major, nearest.Minor) != (own.Major, own.Minor)) return null;
        return $"'{remote}' is on the file system of '{directory}': mount the other one. If you mean this, write :local:{remote}";
    }

    private static (uint Major, uint Minor, ulong Inode)? IdOf(string directory) =>
        FileStatus.Of($"{directory}/.") is { } status ? (status.DeviceMajor, status.DeviceMinor, status.Inode) : null;
}
