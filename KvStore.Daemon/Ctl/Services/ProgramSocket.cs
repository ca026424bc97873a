using System.Net.Sockets;
using System.Security.Cryptography;
using KvStore.Core.Rollouts;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Systemd;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>
/// The socket on which `exec` hears from its command, in the format of sd_notify(3). A `lock` or `run-once` says there
/// that it waits or holds, and a `register` that it is refused. The program's notifications go on to systemd. Any
/// thread.
/// </summary>
internal sealed class ProgramSocket : IDisposable
{
    public const string Variable = "KVCTL_EXEC_SOCKET";

    private const string Waits = "X_KVCTL_WAITS", Holds = "X_KVCTL_HOLDS", Refused = "X_KVCTL_REFUSED";

    private readonly Dictionary<int, LockUse> _locks = [];
    private readonly Socket? _socket;
    private readonly NotifySocket? _systemd;
    private readonly ServiceStatus _status;
    private readonly CancellationToken _interrupted;

    /// <summary>The `register` whose records the cluster refuses, or 0.</summary>
    private volatile int _refusedPid;

    public ProgramSocket(ServiceStatus status, CtlContext context)
    {
        (_status, _interrupted) = (status, context.Interrupted);
        var name = $"kvctl-{RandomNumberGenerator.GetHexString(16)}";
        try
        {
            _socket = Datagram.Listen(name);
        }
        catch (SocketException)
        {
            // The unit forbids such sockets, so the command cannot send anything either.
            return;
        }

        _systemd = NotifySocket.Open(context.Streams.Environment(NotifySocket.Variable));
        Variables = _systemd is null
            ? [(Variable, $"@{name}")]
            : [(Variable, $"@{name}"), (NotifySocket.Variable, $"@{name}")];
        _ = Task.Run(ListenAsync);
    }

    /// <summary>They name this socket to the command.</summary>
    public IReadOnlyList<(string Name, string Value)> Variables { get; } = [];

    /// <summary>The lock for which a process of the command waits, or else one that is held, or null.</summary>
    public LockUse? Lock
    {
        get
        {
            lock (_locks)
            {
                ForgetEnded();
                return _locks.Values.MaxBy(use => use.IsWaiting);
            }
        }
    }

    /// <summary>Counts as a failed check, because no load balancer knows the program. Usually null.</summary>
    public string? Refusal =>
        _refusedPid is not 0 and var pid && ProcessSyscalls.Exists(pid) ? "its registration is refused" : null;

    /// <summary>Tells the `exec` above this process, if there is one.</summary>
    public static void Tell(LockUse use, CtlContext context) =>
        Tell($"{(use.IsWaiting ? Waits : Holds)}={use.Key}", context);

    /// <inheritdoc cref="Tell(LockUse, CtlContext)"/>
    public static void TellRegistration(bool isRefused, CtlContext context) =>
        Tell($"{Refused}={(isRefused ? 1 : 0)}", context);

    public void Dispose()
    {
        _socket?.Dispose();
        _systemd?.Dispose();
    }

    private static void Tell(string message, CtlContext context)
    {
        using var exec = NotifySocket.Open(context.Streams.Environment(Variable));
        _ = exec?.Send(message);
    }

    /// <summary>Any local user can reach the socket. A brief sender may be gone, but has the user of kvctl.</summary>
    private static bool IsFromCommand(Datagram message)
    {
        if (message.User == Libc.EffectiveUser()) return true;
        var process = ProcessStatus.Of(message.Pid);
        while (process is { } child && child.Parent != Environment.ProcessId) process = ProcessStatus.Of(child.Parent);
        return process is not null;
    }

    /// <summary>Ends with an exception when the socket is disposed.</summary>
    private async Task ListenAsync()
    {
        while (true)
        {
            using var message = await Datagram.ReceiveAsync(_socket!);
            if (!IsFromCommand(message)) continue;
            var lines = message.Text.Split('\n').Where(line => !Takes(line, message.Pid)).ToList();
            if (lines.Exists(line => line is not "")) _ = _systemd?.Send(string.Join('\n', lines), message.Rights);
        }
    }

    /// <returns>False if the line is for systemd.</returns>
    private bool Takes(string line, int pid)
    {
        switch (line.Split('=', 2))
        {
            case [var kind and (Waits or Holds), var key]:
                lock (_locks)
                {
                    ForgetEnded();
                    _locks[pid] = new LockUse(key, kind == Waits);
                }

                return true;
            case [Refused, var flag]:
                _refusedPid = flag == "1" ? pid : 0;
                return true;
            case ["STATUS", var text]:
                _status.Quote(text);
                return true;

            // kvctl stays the main process, and after STOPPING=1 systemd would kill it with the next program.
            case [var name, _]:
                return name.StartsWith("MAINPID", StringComparison.Ordinal)
                    || (name == "STOPPING" && !_interrupted.IsCancellationRequested);
            default:
                return false;
        }
    }

    private void ForgetEnded()
    {
        foreach (var pid in _locks.Keys.Where(pid => !ProcessSyscalls.Exists(pid)).ToList()) _locks.Remove(pid);
    }
}
