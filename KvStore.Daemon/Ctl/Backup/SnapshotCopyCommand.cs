using System.CommandLine;
using System.Text.RegularExpressions;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Backup.Copying;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot copy DIR REMOTE`: copies the chains of a directory with rclone. It contacts no node.</summary>
internal sealed partial class SnapshotCopyCommand : CtlCommand
{
    private const string VariablesFile = "/etc/default/kvd-snapshot";

    private readonly Argument<string> _directory = Symbols.Operand("DIR", "a directory of snapshots");
    private readonly Argument<string> _remote =
        Symbols.Operand("REMOTE", "a directory of rclone, as NAME:PATH or an absolute path");
    private readonly Option<long?> _keep = Symbols.Number(
        "--keep", "N", "delete all but the N newest snapshots in REMOTE, unless DIR has them", 1, 10_000);
    private readonly Option<bool> _track =
        Symbols.Flag("--track",
            "record in DIR what was copied, so that the node reports the copy's age, and later runs send fewer "
            + "requests");

    public SnapshotCopyCommand()
        : base("copy", "copy new backups to a remote with rclone", "kvctl snapshot copy /var/lib/kvd-snapshots vault:")
    {
        Arguments.Add(_directory);
        Arguments.Add(_remote);
        AddOptions(_keep, _track);
    }

    public override string Details =>
        "It verifies each file before the upload, and never replaces a complete copy. "
        + "It also verifies the newest snapshot by downloading it. It exits with 10 if it has copied the newest "
        + "snapshot with its increments, but could not copy or delete an older one.";

    public override bool UsesCluster => false;

    public override bool IsService => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var directory = SnapshotPath.Of(parse.GetRequiredValue(_directory));
        var (remote, keep, tracks) = (parse.GetRequiredValue(_remote), parse.GetValue(_keep), parse.GetValue(_track));
        if (tracks && IsUnitsKeepIgnored(context))
        {
            context.Say($"warning: systemd ignores the line with REMOTE_KEEP in {VariablesFile}, so nothing is deleted");
            keep = null;
        }

        if (tracks) ServiceUser.AssumeFor(directory);
        var state = (tracks ? CopyState.Read(directory) : null) ?? CopyState.Empty;
        if (state.Remote != remote) state = CopyState.Empty with { Remote = remote };
        if (state.Keep != keep) state = state with { Keep = keep, LastFiles = [] };
        if (ProblemOf(remote, directory) is { } problem) throw new UsageException(problem);
        if (tracks && !remote.EndsWith('/') && ShellSyntax().IsMatch(remote))
        {
            throw new UsageException(
                $"'{remote}' has a comment or shell syntax, which systemd keeps in a value. In {VariablesFile}, write "
                + "only REMOTE=NAME:PATH in that line. If the directory has this name, end it with a slash");
        }

        Action<CopyState>? record = tracks ? next => next.Write(directory, context.Say) : null;
        var rclone = new Rclone(remote, context);
        try
        {
            var copied = await new DirectoryCopy(directory, rclone, state, record, context).RunAsync();
            context.Print(copied.Json(), copied.Text());
            return copied.Problems.Count == 0 && !copied.HasSurplus ? ExitCode.Done : ExitCode.Partial;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new KvException(KvError.BadFile, e.Message);
        }
    }

    /// <summary>
    /// Records invalid arguments as a failed copy. The unit reads them from a file, so no operator sees the error.
    /// </summary>
    public override void OnRefused(ParseResult parse, Action<string> warn)
    {
        if (parse.GetResult(_track) is not { Implicit: false }) return;
        var directory = parse.GetResult(_directory)?.Tokens.Select(Symbols.TextOf).FirstOrDefault();
        if (!Directory.Exists(directory)) return;
        ServiceUser.AssumeFor(directory);
        var state = CopyState.Read(directory) ?? CopyState.Empty;
        (state with { HasFailed = true }).Write(directory, warn);
    }

    /// <summary>
    /// Whether systemd ignores the operator's REMOTE_KEEP. The unit then passes its default, which may delete snapshots
    /// that the operator wants to keep.
    /// </summary>
    private static bool IsUnitsKeepIgnored(CtlContext context) =>
        context.Streams.Environment("REMOTE_KEEP") is not null
        && BackupVariables.IsIgnored(BackupVariables.TextOf(VariablesFile), "REMOTE_KEEP");

    /// <summary>A comment, a second statement, a substitution, or what follows a quote that is not closed.</summary>
    [GeneratedRegex(@"\s(#|;|//)|[#;]\s|[;\s]$|[;\s][A-Z_]+=|\$[{(A-Z]|[`\n]")]
    private static partial Regex ShellSyntax();

    /// <summary>rclone would take a mistyped remote for a local directory, and succeed.</summary>
    private static string? ProblemOf(string remote, string directory)
    {
        if (remote.Length == 0)
            return $"REMOTE is empty: in {VariablesFile}, write REMOTE=NAME:PATH with nothing before it";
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
