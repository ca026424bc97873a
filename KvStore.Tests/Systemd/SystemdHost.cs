using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>A host with its own systemd, files and network interface, on which kvd is installed. host.sh boots it.</summary>
internal sealed class SystemdHost : ITestProcess, IDisposable
{
    private static readonly TimeSpan s_commandTimeout = TimeSpan.FromSeconds(60);

    private readonly Process _supervisor;
    private readonly string _systemdPid;
    private string _journal = "";
    private string _status = "its power was cut";

    /// <param name="switchPid">The process whose network namespace has the bridge.</param>
    public SystemdHost(int number, int switchPid)
    {
        (Name, Address) = ($"host{number}", $"10.0.0.{number}");
        Size = HostSize.Of(number);
        var script = Path.Combine(SourceFiles.Root, "KvStore.Tests", "Systemd", "host.sh");
        var runtime = File.Exists($"{KvdBinary.Path}.dll") ? Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory()) : "";
        _supervisor = Start(
            script, Name, Address, $"{switchPid}", $"{Size.Processors}", Path.GetFullPath(KvdBinary.Path), runtime);
        if (_supervisor.StandardOutput.ReadLine() is not { } pid)
        {
            Kill();
            throw new InvalidOperationException($"{Name} does not boot: {_supervisor.StandardError.ReadToEnd()}");
        }

        _systemdPid = pid;
        TestProcesses.Add(this);
    }

    public string Name { get; }

    public string Address { get; }

    public HostSize Size { get; }

    public bool IsOn => !_supervisor.HasExited;

    public string Log => _journal = Ask("journalctl --no-pager --output short-precise --lines 5000") ?? _journal;

    public string Status() =>
        _status = Ask("systemctl --failed --no-legend; test -d /run/kvd && kvctl cluster status --timeout 2s") ?? _status;

    /// <summary>Runs a shell command as root, and returns its output. The command must succeed.</summary>
    public string Run(string command, string input = "")
    {
        var result = Try(command, input);
        result.ExitCode.ShouldBe(0, $"{Name}: {command}\n{result}");
        return result.Out.TrimEnd('\n');
    }

    /// <summary>Runs a shell command as root.</summary>
    public ProcessResult Try(string command, string input = "", TimeSpan? timeout = null)
    {
        // After a power cut, the pid may belong to another process.
        if (!IsOn) throw new InvalidOperationException($"{Name} is off");
        string[] enter = ["--target", _systemdPid, "--all", "--root", "--wd", "env", "-i", "PATH=/usr/sbin:/usr/bin"];
        return new ProcessRunner("nsenter", [.. enter, "sh", "-ec", command])
        {
            Input = Encoding.UTF8.GetBytes(input),
            Timeout = timeout ?? s_commandTimeout,
        }.Run();
    }

    public void Install(string path, string text, string mode = "644") => Run($"mkdir -p \"$(dirname '{path}')\"; cat > '{path}'; chmod {mode} '{path}'", text);

    /// <summary>Copies a file of this machine to the host.</summary>
    public void CopyIn(string source, string path) => File.Copy(source, $"/proc/{_systemdPid}/root{path}");

    /// <summary>Removes what host.sh has installed, so that a package can install it. The data stays.</summary>
    public void UninstallKvd() => Run("""
        systemctl stop kvd kvd-snapshot-auto.timer kvd-snapshot-auto.service
        rm -rf /usr/bin/kvd /usr/bin/kvctl /usr/lib/systemd/system/kvd* /etc/kvd /run/kvd /var/lib/kvd-snapshots
        systemctl daemon-reload
        sed -i /^kvd:/d /etc/passwd /etc/group
        """);

    public override string ToString() => Name;

    public void Dispose()
    {
        _journal = Log;
        Kill();
    }

    /// <summary>Kills systemd with SIGKILL, which ends all processes of the host, and waits until its traces are removed.</summary>
    public void Kill()
    {
        _supervisor.StandardInput.Close();
        _supervisor.WaitForExit();
    }

    /// <summary>Returns all output of a command that may fail or hang, or null if the host is off.</summary>
    private string? Ask(string command) => IsOn ? Try($"timeout --verbose 10 sh -c '{command}' 2>&1").Out : null;

    private static Process Start(string program, params string[] arguments) => Process.Start(
        new ProcessStartInfo(program, arguments) { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true })!;
}
