using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Qualification.Hosts;

/// <summary>A Debian host under qemu's software emulation. Every wait fails at once if its kvd.service fails.</summary>
internal sealed partial class Guest : ITestProcess, IDisposable
{
    public const string Address = "10.99.0.2";

    /// <summary>The address of this machine on the guest's only link.</summary>
    public const string HostAddress = "10.99.0.1";

    /// <summary>The deadline of one step in the guest.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromMinutes(10);

    /// <summary>qemu is slow at these string instructions.</summary>
    private const string Tunables = "GLIBC_TUNABLES=glibc.cpu.hwcaps=-SSE4_2,-SSSE3";

    /// <summary>With norandmaps, qemu translates the code of a library only once.</summary>
    private const string KernelOptions = "root=/dev/nvme0n1 rw rootwait console=ttyS0 quiet norandmaps mitigations=off "
        + "cryptomgr.notests init_on_alloc=0 nowatchdog no_timer_check lsm=capability audit=0 tsc=reliable TERM=dumb "
        + "systemd.journald.forward_to_console=1 systemd.show_status=0 systemd.default_timeout_start_sec=600 "
        + $"{Tunables} systemd.setenv={Tunables}";

    private readonly string _kernel;
    private readonly string _disk;
    private readonly string _console;
    private BackgroundProcess? _qemu;

    /// <param name="files">The guest has them in /srv.</param>
    public Guest(string tree, string directory, params string[] files)
    {
        _kernel = Directory.GetFiles(Path.Combine(tree, "boot"), "vmlinuz-*").Single();
        _disk = Path.Combine(directory, "guest.img");
        _console = Path.Combine(directory, "console");
        File.WriteAllText(_console, "");
        var script = Path.Combine(SourceFiles.Root, "KvStore.Tests/Qualification/Hosts/guest-disk.sh");
        SystemTool.Run("unshare", ["--mount", script, tree, _disk, Address, .. files]);
        SystemTool.Run("ip", "tuntap", "add", Name, "mode", "tap");
        SystemTool.Run("ip", "address", "add", $"{HostAddress}/24", "dev", Name);
        SystemTool.Run("ip", "link", "set", Name, "up");
        TestProcesses.Add(this);
    }

    public string Name => "guest";

    /// <summary>The console of all boots, to which journald forwards the journal.</summary>
    public string Log => File.ReadAllText(_console).Replace("\r", "");

    /// <summary>The last lines of the journal that concern kvd's units.</summary>
    public string Journal =>
        string.Join('\n', Log.Split('\n').Where(line => line.Contains("kvd") || line.Contains("kvctl")).TakeLast(25));

    public string? Crash =>
        _qemu is { IsRunning: false } ? $"qemu has exited: {_qemu.Error}"
        : Failure().Match(Log) is { Success: true } line ? $"the guest reports: {line.Value}\n{Journal}"
        : null;

    public string Status() => _qemu?.Status() ?? "off";

    /// <summary>Boots the guest, and waits until its enabled services have started.</summary>
    public void PowerOn()
    {
        var offset = Log.Length;

        // With less than a quarter of a processor, the guest misses kvd's own deadlines. So it has priority.
        _qemu = new BackgroundProcess(
            "nice", "-n", "-10",
            "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere,+rdrand", "-m", "2048", "-nodefaults",
            "-display", "none", "-kernel", _kernel, "-append", KernelOptions,
            "-drive", $"file={_disk},format=raw,if=none,id=root,cache=unsafe", "-device", "nvme,drive=root,serial=root",
            "-netdev", $"tap,id=net,ifname={Name},script=no,downscript=no", "-device", "virtio-net,netdev=net,romfile=",
            "-chardev", $"file,id=console,path={_console},append=on", "-serial", "chardev:console", "-serial", "stdio");
        AwaitBoot(offset, 0);
    }

    public void Reboot() => AwaitBoot(Log.Length, Send("systemctl --no-block start reboot.target"));

    /// <summary>Cuts the power. The guest loses its page cache, but no write that has reached its disk.</summary>
    public void Kill()
    {
        var qemu = _qemu;
        _qemu = null;
        qemu?.Dispose();
    }

    /// <summary>Runs a shell script as root. Its errors are part of its output.</summary>
    public ProcessResult Try(string script)
    {
        var answer = Await(Answer(), Send(script), $"the guest runs: {script}").Groups;
        return new ProcessResult(int.Parse(answer[2].Value, CultureInfo.InvariantCulture), answer[1].Value, "");
    }

    /// <summary>Returns the output of a script that must succeed.</summary>
    public string Run(string script) => Try(script) is var result && result.ExitCode == 0
        ? result.Out.Trim()
        : throw new InvalidOperationException($"this has failed in the guest: {script}\n{result}\n{Journal}");

    /// <summary>Waits for a text in <see cref="Log"/> after an offset. That costs the guest no time.</summary>
    public void AwaitLog(string text, int offset) =>
        Eventually.Holds(() => Log[offset..].Contains(text), Deadline, $"the guest logs '{text}'");

    public void Dispose() => Kill();

    /// <summary>Returns the offset at which the answer will begin.</summary>
    private int Send(string script)
    {
        var offset = _qemu!.Out.Length;
        _qemu.Type($"{Convert.ToBase64String(Encoding.UTF8.GetBytes(script))}\n");
        return offset;
    }

    private void AwaitBoot(int logOffset, int shellOffset)
    {
        Await(Ready(), shellOffset, "the guest boots");
        AwaitLog("Reached target multi-user.target", logOffset);
    }

    private Match Await(Regex answer, int offset, string what) =>
        Eventually.Holds(() => answer.Match(_qemu!.Out[offset..]), match => match.Success, Deadline, what);

    [GeneratedRegex("GUEST-READY\n")]
    private static partial Regex Ready();

    [GeneratedRegex(@"\A(.*)GUEST-STATUS (\d+)\n", RegexOptions.Singleline)]
    private static partial Regex Answer();

    [GeneratedRegex(@"(Kernel panic|Dependency failed for kvd\.service"
        + @"|kvd\.service(: Failed (with result|to schedule)|.*(fatal error|Refusing|skipped))).*")]
    private static partial Regex Failure();
}
