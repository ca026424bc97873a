using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Daemon.Systemd;

/// <summary>A message of a Unix socket, with its sender and its descriptors (unix(7)), which .NET leaves out.</summary>
/// <param name="Rights">The control message with the descriptors, or nothing. Disposing closes them.</param>
internal sealed partial record Datagram(string Text, int Pid, uint User, byte[] Rights) : IDisposable
{
    private const int SocketLevel = 1, PassCredentials = 16, CloseOnExec = 0x4000_0000;

    /// <summary>systemd takes no longer message, and the kernel no more than 253 descriptors.</summary>
    private const int TextBytes = 4 << 10, ControlBytes = 2 << 10;

    /// <summary>The sizes of a control message's header, and of the one with the sender, which comes first.</summary>
    private const int HeaderBytes = 16, SenderBytes = 32;

    /// <summary>Binds a name in the abstract space.</summary>
    public static Socket Listen(string name)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        socket.SetRawSocketOption(SocketLevel, PassCredentials, BitConverter.GetBytes(1));
        socket.Bind(new UnixDomainSocketEndPoint('\0' + name));
        return socket;
    }

    public static async Task<Datagram> ReceiveAsync(Socket socket)
    {
        await socket.ReceiveAsync(new byte[1].AsMemory(), SocketFlags.Peek);
        return Receive(socket);
    }

    /// <exception cref="SocketException">It was not sent.</exception>
    public static unsafe void Send(Socket socket, SocketAddress to, ReadOnlySpan<byte> text, ReadOnlySpan<byte> rights)
    {
        fixed (byte* name = to.Buffer.Span, bytes = text, control = rights)
        {
            var part = new Part((nint)bytes, text.Length);
            var header = new Header((nint)name, to.Size, (nint)(&part), 1, (nint)control, rights.Length, 0);
            if (SendMessage(socket.SafeHandle, in header, 0) < 0) throw new SocketException();
        }
    }

    public void Dispose()
    {
        if (Rights is []) return;
        var descriptors = Rights.AsSpan(HeaderBytes..(int)BitConverter.ToInt64(Rights));
        foreach (var descriptor in MemoryMarshal.Cast<byte, int>(descriptors))
            new SafeFileHandle(descriptor, ownsHandle: true).Dispose();
    }

    private static unsafe Datagram Receive(Socket socket)
    {
        var text = stackalloc byte[TextBytes];
        var control = stackalloc byte[ControlBytes];
        var part = new Part((nint)text, TextBytes);
        var header = new Header(0, 0, (nint)(&part), 1, (nint)control, ControlBytes, 0);
        var length = (int)ReceiveMessage(socket.SafeHandle, ref header, CloseOnExec);
        if (length < 0) throw new SocketException();
        var sender = (int*)(control + HeaderBytes);
        var rights = new Span<byte>(control + SenderBytes, (int)header.ControlBytes - SenderBytes);
        return new(Encoding.UTF8.GetString(text, length), sender[0], (uint)sender[1], rights.ToArray());
    }

    [LibraryImport("libc.so.6", EntryPoint = "recvmsg", SetLastError = true)]
    private static partial nint ReceiveMessage(SafeHandle socket, ref Header header, int flags);

    [LibraryImport("libc.so.6", EntryPoint = "sendmsg", SetLastError = true)]
    private static partial nint SendMessage(SafeHandle socket, in Header header, int flags);

    /// <summary>struct iovec.</summary>
    private readonly record struct Part(nint Start, nint Bytes);

    /// <summary>struct msghdr.</summary>
    private readonly record struct Header(
        nint Name, int NameBytes, nint Parts, nint PartCount, nint Control, nint ControlBytes, int Flags);
}
