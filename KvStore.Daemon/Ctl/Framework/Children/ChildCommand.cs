using System.Runtime.InteropServices;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The words after `--`: a program and its arguments, which no shell interprets.</summary>
/// <param name="Words">At least one, as <see cref="RawArguments.Restore"/> gives them.</param>
internal sealed record ChildCommand(IReadOnlyList<string> Words)
{
    /// <summary>How the usage line of a command shows it.</summary>
    public const string Usage = "-- CMD [ARG...]";

    private const int Exists = 0, Execute = 1;

    /// <summary>The program, for messages.</summary>
    public string Name => EscapedText.Shortened(Words[0]);

    /// <summary>Where <see cref="Checked"/> has found the program.</summary>
    public string Location { get; private init; } = "";

    /// <summary>Returns the same command with <see cref="Location"/> as its first word.</summary>
    public ChildCommand WithPath() => this with { Words = [Location, .. Words.Skip(1)] };

    /// <summary>Looks for the program, so that a typing error shows at once and not at the first failover.</summary>
    /// <exception cref="CannotRunException">It does not exist, or is not executable.</exception>
    public ChildCommand Checked(Func<string, string?> environment)
    {
        var program = Words[0];
        var paths = program.Length == 0 || program.Contains('/')
            ? [program]
            : (environment("PATH") ?? "/bin:/usr/bin").Split(':').Select(directory => Path.Join(directory.Length > 0 ? directory : ".", program));
        var error = ProcessSyscalls.NoSuchFile;
        foreach (var path in paths)
        {
            byte[] name = [.. RawArguments.ToBytes(path), 0];
            if (ProcessSyscalls.Access(name, Execute) == 0 && !Directory.Exists(path)) return this with { Location = path };
            if (ProcessSyscalls.Access(name, Exists) == 0) error = ProcessSyscalls.AccessDenied;
            else if (path == program) error = Marshal.GetLastPInvokeError();
        }

        throw Failure(error);
    }

    /// <summary>Describes the errno of a failed exec.</summary>
    public CannotRunException Failure(int error)
    {
        var reason = error switch
        {
            ProcessSyscalls.NoSuchFile when File.Exists(Location) => "its interpreter does not exist; check its #! line",
            ProcessSyscalls.NoSuchFile when Words[0].Contains(' ') => "not found. No shell splits it: write separate words, or sh -c '...'",
            ProcessSyscalls.NoSuchFile => Words[0].Contains('/') ? "no such file" : "not found in PATH",
            ProcessSyscalls.AccessDenied => "it is not an executable file for this user",
            ProcessSyscalls.BadFormat => "it is not a program; a script must begin with a line such as #!/bin/sh",
            _ => Marshal.GetPInvokeErrorMessage(error),
        };
        return new CannotRunException($"cannot run '{Name}': {reason}", error == ProcessSyscalls.NoSuchFile ? ExitCode.CommandNotFound : ExitCode.CannotRun);
    }
}

/// <summary>The command after `--` cannot be started.</summary>
internal sealed class CannotRunException(string message, int code) : Exception(message)
{
    /// <summary>126 or 127, as in a shell.</summary>
    public int Code => code;
}
