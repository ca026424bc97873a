using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>A host with its own systemd, files and network interface, on which kvd is installed. host.sh boots it.</summary>
internal sealed class SystemdHost : IDisposable
{
    private static readonly TimeSpan s_commandTimeout = TimeSpan.FromSeconds(60);

    private readonly Process _supervisor;
    private readonly string _systemdPid;

    /// <param name="switchPid">The process whose network namespace has the bridge.</param>
    public SystemdHost(int number, int switchPid)
    {
        (Name, Address) = ($"host{number}", $"10.0.0.{number}");
        var script = Path.Combine(SourceFiles.Root, "KvStore.Tests", "Systemd", "host.sh");
        var runtime = File.Exists($"{KvdBinary.Path}.dll") ? Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory()) : "";
        _supervisor = Start(script, Name, Address, switchPid.ToString(CultureInfo.InvariantCulture), Path.GetFullPath(KvdBinary.Path), runtime);
        if (_supervisor.StandardOutput.ReadLine() is not { } pid)
        {
            Dispose();
            throw new InvalidOperationException($"{Name} does not boot: {_supervisor.StandardError.ReadToEnd()}");
        }

        _systemdPid = pid;
    }

    public string Name { get; }

    public string Address { get; }

    public bool IsOn => !_supervisor.HasExited;

    /// <summary>Runs a shell command as root, and returns its output. The command must succeed.</summary>
    public string Run(string command, string input = "")
    {
        var result = Try(command, input);
        result.ExitCode.ShouldBe(0, $"{Name}: {command}\n{result}");
        return result.Out.TrimEnd('\n');
    }

    /// <summary>Runs a shell command as root.</summary>
    public ProcessResult Try(string command, string input = "")
    {
        // After a power cut, the pid may belong to another process.
        if (!IsOn) throw new InvalidOperationException($"{Name} is off");
        string[] enter = ["--target", _systemdPid, "--all", "--root", "--wd", "env", "-i", "PATH=/usr/sbin:/usr/bin"];
        return new ProcessRunner("nsenter", [.. enter, "sh", "-ec", command])
        {
            Input = Encoding.UTF8.GetBytes(input),
            Timeout = s_commandTimeout,
        }.Run();
    }

    public void Install(string path, string text, string mode = "644") => Run($"mkdir -p \"$(dirname '{path}')\"; cat > '{path}'; chmod {mode} '{path}'", text);

    /// <summary>Copies a file of this machine to the host.</summary>
    public void CopyIn(string source, string path) => File.Copy(source, $"/proc/{_systemdPid}/root{path}");

    public override string ToString() => Name;

    /// <summary>Kills systemd with SIGKILL, which ends all processes of the host, and waits until its traces are removed.</summary>
    public void Dispose()
    {
        _supervisor.StandardInput.Close();
        _supervisor.WaitForExit();
    }

    private static Process Start(string program, params string[] arguments) => Process.Start(
        new ProcessStartInfo(program, arguments) { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true })!;
}
