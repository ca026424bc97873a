using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Output;
using static KvStore.Daemon.Ctl.Framework.Children.ProcessSyscalls;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>
/// The process between kvctl and a command: this executable under another name. It ensures that neither the command nor a descendant outlives kvctl or
/// its lock. As a subreaper it remains the ancestor of them all, even of daemons, unless it is told to spare those.
/// <list type="bullet">
/// <item>If kvctl dies, the channel closes, and the guard kills them.</item>
/// <item>If kvctl is stopped or hangs, the deadline that it last sent passes, and the guard kills them.</item>
/// <item>If the command ends, the others get SIGTERM and then SIGKILL. The guard reports to kvctl only when none is left.</item>
/// <item>If the guard dies, the kernel kills the command (<see cref="KillAtOwnDeath"/>), and kvctl kills the others.</item>
/// </list>
/// Without a terminal, the command gets a process group of its own. With one, it stays in kvctl's group, so that input, Ctrl-C, Ctrl-Z and pipelines work as
/// they would without kvctl. The guard always leaves that group, because a signal to the whole job must not stop or kill it.
/// On a terminal, kvctl stops and continues with the command (<see cref="Suspension"/>).
/// </summary>
internal sealed unsafe class Guard
{
    /// <summary>The first argument of the guard.</summary>
    public const string Verb = "--guard";

    public const long NoDeadline = long.MaxValue;

    private const long GraceNs = 2_000_000_000;

    /// <summary>Unless the command was told to stop, its descendants may finish for this long, as a `tee` of its output must.</summary>
    private const long LingerNs = 1_000_000_000;

    private const int KillAgainMs = 200;

    /// <summary>No signal tells that a descendant has started a session, so the guard looks this often.</summary>
    private const int LookAgainMs = 50;

    private readonly GuardChannel _channel;
    private readonly int _signals = Checked(OpenSignals(-1, SignalSet.Of(SigChld, SigInt, SigQuit), CloseOnExec | NonBlocking));
    private readonly int _timer = Checked(OpenTimer(BootClock, CloseOnExec));
    private readonly HashSet<int> _unkillable = [];
    private readonly ProcessStatus _start = ProcessStatus.Own;

    /// <summary>The sessions whose processes must end with the command. Empty for all.</summary>
    private int[] _sessions = [];
    private long _deadlineNs;
    private long _graceEndNs = NoDeadline;
    private long _lingerEndNs = NoDeadline;
    private long _stopTimeoutNs;

    /// <summary>When the last signal that asks for a stop was passed on, or null.</summary>
    private long? _toldToStopNs;
    private int _command;
    private bool _isCommandStopped;
    private bool _isTerminating;
    private GuardMessage? _report;

    private Guard(GuardChannel channel, long deadlineNs) => (_channel, _deadlineNs) = (channel, deadlineNs);

    /// <summary>It contains neither "kvctl" nor "kvd", so that `pkill -9 kvctl` spares the guard.</summary>
    private static ReadOnlySpan<byte> Name => "kv-guard"u8;

    private bool IsToldToStop => _toldToStopNs is not null;

    /// <summary>Whether kvctl started this process as a guard.</summary>
    public static bool IsCalled(string[] args) => args is [Verb, _, _, _, ..] && Name.SequenceEqual(ChildEnvironment.OwnStrings("cmdline")[0]);

    /// <summary>Returns how to start a guard. Its signals are blocked from the start, so that no thread of its runtime ever takes one.</summary>
    /// <param name="streams">Descriptors that replace standard streams.</param>
    public static Spawn For(
        IReadOnlyList<byte[]> command, IReadOnlyList<byte[]> variables, GuardChannel channel, long deadlineNs,
        params (int Here, int There)[] streams)
    {
        string[] own = [Verb, channel.Descriptor.ToString(CultureInfo.InvariantCulture), deadlineNs.ToString(CultureInfo.InvariantCulture)];
        var kept = (channel.Descriptor, channel.Descriptor);

        // This path is still the same program after an upgrade has replaced the file.
        return new Spawn("/proc/self/exe"u8.ToArray(), [Name.ToArray(), .. own.Select(Encoding.ASCII.GetBytes), .. command], variables)
        {
            Blocked = SignalSet.Of(SigHup, SigInt, SigQuit, SigUsr1, SigUsr2, SigAlrm, SigTerm, SigChld, SigTstp, SigTtin, SigTtou),
            Descriptors = [kept, .. streams],
        };
    }

    /// <summary>The main function of the guard.</summary>
    public static int Run(string[] args)
    {
        const int SetName = 15, SetDescriptorFlags = 2, DescriptorCloseOnExec = 1;
        fixed (byte* name = Name) _ = ProcessControl(SetName, (nint)name, 0, 0, 0);
        BecomeSubreaper();
        using var channel = new GuardChannel(int.Parse(args[1], CultureInfo.InvariantCulture));
        Checked(Libc.FileControl(channel.Descriptor, SetDescriptorFlags, DescriptorCloseOnExec));
        channel.Send(new Guard(channel, long.Parse(args[2], CultureInfo.InvariantCulture)).Supervise(ChildEnvironment.OwnStrings("cmdline")[4..]));
        return 0;
    }

    /// <summary>
    /// Has the kernel send SIGKILL to a process, or to a group if negative, when the guard dies. Closing one end of a pipe signals the owner of the other end.
    /// Unlike PR_SET_PDEATHSIG, this covers a group, and needs no code between fork and exec.
    /// </summary>
    private static void KillAtOwnDeath(int target)
    {
        const int SetStatusFlags = 4, SetOwner = 8, SetSignal = 10, SignalDriven = 0x2000;
        var ends = stackalloc int[2];
        Checked(Pipe(ends, CloseOnExec));
        foreach (var end in new ReadOnlySpan<int>(ends, 2))
        {
            _ = Libc.FileControl(end, SetOwner, target);
            _ = Libc.FileControl(end, SetSignal, SigKill);
            _ = Libc.FileControl(end, SetStatusFlags, SignalDriven);
        }
    }

    private GuardMessage Supervise(List<byte[]> command)
    {
        if (BootTimeNs() >= _deadlineNs) return new GuardMessage(GuardMessageKind.Expired);
        var spawn = new Spawn(command[0], command, ChildEnvironment.Variables()) { HasOwnGroup = !_start.HasTerminal };
        if (spawn.Start(out _command) is var error and not 0) return new GuardMessage(GuardMessageKind.NotStarted, error);
        KillAtOwnDeath(spawn.HasOwnGroup ? -_command : _command);
        _ = StartSession();
        _channel.Send(new GuardMessage(GuardMessageKind.CommandStarted, _command));
        while (true)
        {
            ReadSignals();
            var isOrphaned = !ReadOrders();
            if (!Reap()) return _report!.Value;
            var killAtNs = Math.Min(_deadlineNs, _graceEndNs);
            if (isOrphaned || BootTimeNs() >= killAtNs) break;
            if (_report is { } ended && (IsToldToStop || BootTimeNs() >= _lingerEndNs))
            {
                if (!IsToldToStop && !_isTerminating) _report = ended with { Kind = GuardMessageKind.EndedEarly };
                Terminate();
            }

            var timer = TimerAt(_isTerminating ? killAtNs : Math.Min(killAtNs, _lingerEndNs));
            var timeoutMs = _report is null || _sessions is [] ? -1 : LookAgainMs;
            Wait([new(_signals), new(_channel.Descriptor), new(timer)], timeoutMs);
        }

        if (_report is not null) _channel.Send(new GuardMessage(GuardMessageKind.KillingDescendants));
        _report ??= new GuardMessage(GuardMessageKind.Expired);

        // A process may fork between the listing and the signal, so this repeats until no child is left.
        for (; Reap(); ReadSignals())
        {
            SignalAll(SigKill);
            Wait([new(_signals)], KillAgainMs);
        }

        return _report.Value;
    }

    /// <summary>Empties the queue of signals. It passes on a Ctrl-C that came before the command existed.</summary>
    private void ReadSignals()
    {
        const int InfoBytes = 128;
        var info = stackalloc int[InfoBytes / sizeof(int)];
        while (Read(_signals, info, InfoBytes) == InfoBytes)
            if (info[0] != SigChld) SignalCommand(info[0]);
    }

    /// <returns>Whether a child is left that must end.</returns>
    private bool Reap()
    {
        int pid;
        while ((pid = ProcessSyscalls.Wait(-1, out var status, NoHang | (_start.HasTerminal ? StopsAndContinues : 0))) > 0)
            if (pid == _command && _report is null) OnCommandChanged(status);
        return pid == 0 && (_report is null || _sessions is [] || ProcessStatus.Descendants(_sessions).Count > 0);
    }

    private void OnCommandChanged(int waitStatus)
    {
        const int Continued = 0xFFFF, Stopped = 0x7F;

        // waitpid omits that a command has continued if it has also ended.
        if (_isCommandStopped) _ = Kill(_start.Parent, SigCont);
        _isCommandStopped = (waitStatus & 0xFF) == Stopped;
        if (_isCommandStopped) _channel.Send(new GuardMessage(GuardMessageKind.Stopped, _command));
        if (_isCommandStopped || waitStatus == Continued) return;
        _report = new GuardMessage(GuardMessageKind.Ended, waitStatus);
        _channel.Send(new GuardMessage(GuardMessageKind.CommandEnded));
        _lingerEndNs = BootTimeNs() + (IsToldToStop ? 0 : LingerNs);

        // If the command is a script that dies at once, its program still gets the whole time.
        _graceEndNs = Math.Max(_lingerEndNs + GraceNs, _toldToStopNs + _stopTimeoutNs ?? 0);
    }

    /// <returns>False if kvctl has gone.</returns>
    private bool ReadOrders()
    {
        while (_channel.Receive(waits: false) is { } order)
        {
            if (order.Kind == GuardMessageKind.Signal) SignalCommand((int)order.Value);
            else if (order.Kind == GuardMessageKind.Terminate) Terminate();
            else if (order.Kind == GuardMessageKind.StopTimeout) _stopTimeoutNs = order.Value;
            else if (order.Kind == GuardMessageKind.SpareDaemons) _sessions = [_start.Session, _command];
            else if (order.Kind == GuardMessageKind.Deadline) _deadlineNs = order.Value;
            else return false;
        }

        return true;
    }

    private void Terminate()
    {
        if (!_isTerminating) SignalAll(SigTerm);
        _isTerminating = true;
    }

    /// <summary>Once the command is reaped, its pid may belong to another process.</summary>
    private void SignalCommand(int signal)
    {
        if (signal is SigInt or SigQuit or SigTerm) _toldToStopNs = BootTimeNs();
        if (_report is null) _ = Kill(_command, signal);
    }

    private void SignalAll(int signal)
    {
        foreach (var pid in ProcessStatus.Descendants(_sessions))
        {
            if (Kill(pid, signal) == 0 || Marshal.GetLastPInvokeError() != NotPermitted || !_unkillable.Add(pid)) continue;
            CtlStreams.OfProcess().Error.WriteLine($"kvctl: cannot stop process {pid}, which runs as another user; waiting for it to end");
        }
    }

    private int TimerAt(long timeNs)
    {
        const int Absolute = 1;
        var times = stackalloc long[] { 0, 0, timeNs / 1_000_000_000, timeNs % 1_000_000_000 };
        Checked(SetTimer(_timer, Absolute, times, null));
        return _timer;
    }

    private static void Wait(Span<Libc.PollEntry> entries, int timeoutMs)
    {
        _ = Libc.Poll(entries, (nuint)entries.Length, timeoutMs);
    }
}
