using System.Net.Sockets;
using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Listeners;

/// <summary>The user at the other end of the local socket, as the kernel reports it.</summary>
internal sealed record LocalPeer(uint User, string Name)
{
    private const int SocketLevel = 1; // SOL_SOCKET
    private const int PeerCredentials = 17; // SO_PEERCRED

    /// <summary>A directory service that hangs must not lock operators out.</summary>
    private static readonly TimeSpan s_lookupTimeout = TimeSpan.FromMilliseconds(200);

    /// <summary>The last lookup. Scripts connect again and again as the same user.</summary>
    private static Tuple<uint, Task<string>> s_last = new(0, Task.FromResult("root"));

    public static uint UserOf(Socket socket)
    {
        Span<uint> credentials = stackalloc uint[3]; // pid, uid, gid
        socket.GetRawSocketOption(SocketLevel, PeerCredentials, MemoryMarshal.AsBytes(credentials));
        return credentials[1];
    }

    public static async Task<LocalPeer> OfAsync(uint user)
    {
        var last = s_last;
        if (last.Item1 != user) s_last = last = new(user, Task.Run(() => LoginUser.NameOf(user)));
        await ((Task)last.Item2.WaitAsync(s_lookupTimeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return new LocalPeer(user, last.Item2.IsCompletedSuccessfully ? await last.Item2 : $"{user}");
    }

    /// <summary>
    /// Only root may name the login user behind sudo, because root can set that to anything anyway. The node cannot look it
    /// up: its unit hides the processes of other users.
    /// </summary>
    public Author AuthorOn(string node, string claimed) => new(AuthorKind.LocalOperator, User == 0 && claimed.Length > 0 ? claimed : Name, node);
}
