using System.Net.Sockets;
using System.Runtime.InteropServices;
using KvStore.Daemon.Ctl.Framework.Children;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>
/// Tells `exec` whether a kvctl among its descendants waits for a lock. A waiter holds a connection to an abstract
/// socket, which the kernel closes if the waiter dies. Without Unix sockets, no wait is noticed.
/// </summary>
internal sealed class LockWaits : IDisposable
{
    /// <summary>Gives the descendants the socket's name.</summary>
    public const string Variable = "KVCTL_STANDBY_SOCKET";

    private const int SocketLevel = 1, PeerCredentials = 17;

    private readonly Socket? _listener;
    private readonly Action _changed;
    private int _waiters;

    /// <param name="changed">Is called on another thread when <see cref="IsWaiting"/> may have changed.</param>
    public LockWaits(Action changed)
    {
        _changed = changed;
        _listener = Open(socket =>
        {
            socket.Bind(AddressOf(Name));
            socket.Listen();
        });
        if (_listener is not null) _ = AcceptAsync(_listener);
    }

    public string Name { get; } = $"kvctl-{Guid.NewGuid():N}";

    public bool IsWaiting => Volatile.Read(ref _waiters) > 0;

    /// <summary>Announces a wait to the surrounding `exec`, until the result is disposed. Null if there is none.</summary>
    public static IDisposable? Announce(Func<string, string?> environment) =>
        environment(Variable) is { Length: > 0 } name ? Open(socket => socket.Connect(AddressOf(name))) : null;

    public void Dispose() => _listener?.Dispose();

    private static UnixDomainSocketEndPoint AddressOf(string name) => new($"\0{name}");

    private static Socket? Open(Action<Socket> prepare)
    {
        Socket? socket = null;
        try
        {
            // A waiter must not hang while `exec` is stopped.
            socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { Blocking = false };
            prepare(socket);
            return socket;
        }
        catch (Exception failure) when (failure is SocketException or ArgumentException or NotSupportedException)
        {
            socket?.Dispose();
            return null;
        }
    }

    /// <summary>Any process of the host can connect to an abstract socket.</summary>
    private static bool IsDescendant(Socket peer)
    {
        Span<int> pidUserAndGroup = stackalloc int[3];
        peer.GetRawSocketOption(SocketLevel, PeerCredentials, MemoryMarshal.AsBytes(pidUserAndGroup));
        for (var pid = pidUserAndGroup[0]; ProcessStatus.Of(pid) is { } process; pid = process.Parent)
            if (process.Parent == Environment.ProcessId) return true;
        return false;
    }

    /// <summary>Ends with an exception when the listener is disposed.</summary>
    private async Task AcceptAsync(Socket listener)
    {
        while (true) _ = FollowAsync(await listener.AcceptAsync());
    }

    private async Task FollowAsync(Socket peer)
    {
        using (peer)
        {
            if (!IsDescendant(peer)) return;
            Count(1);
            await ((Task)peer.ReceiveAsync(new byte[1])).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Count(-1);
        }
    }

    private void Count(int waiters)
    {
        Interlocked.Add(ref _waiters, waiters);
        _changed();
    }
}
