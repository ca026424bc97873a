using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Emulation;

/// <summary>
/// A network namespace for each server, joined with that of this process by a <see cref="LinkEmulator"/>.
/// So TCP's handshakes and slow start are real. It lasts as long as the <see cref="Sandbox"/>.
/// </summary>
internal sealed class EmulatedNetwork
{
    public const string TunDevice = "/dev/net/tun";

    /// <summary>The host of this process. The servers have the numbers before it.</summary>
    public const int ClientHost = ServerCluster.Servers;

    public const string Interface = "wire";

    private const int NewNetwork = 0x40000000;
    private const nuint SetInterface = 0x400454ca;
    private const nuint SetOffload = 0x400454d0;
    private const short IpPacketsWithOffloadHeader = 0x5001;
    private const int ChecksumsAndSegmentation = 3;

    private readonly int[] _namespaces;

    private EmulatedNetwork((int Namespace, int Tun)[] hosts)
    {
        _namespaces = [.. hosts.Select(static host => host.Namespace)];
        Process = new EmulatorProcess(LinkEmulator.Kind, [.. hosts.Select(static host => host.Tun)]);
    }

    public static IEnumerable<string> ServerAddresses => Enumerable.Range(0, ClientHost).Select(AddressOf);

    public EmulatorProcess Process { get; }

    private static string SecondClientAddress => AddressOf(ClientHost + 1);

    public static string AddressOf(int host) => $"10.77.0.{host + 1}";

    public static int HostOf(byte endOfAddress) => Math.Clamp(endOfAddress - 1, 0, ClientHost);

    public static async Task<EmulatedNetwork> CreateAsync()
    {
        (int Namespace, int Tun) clients = AddTun();
        var network = new EmulatedNetwork([.. ServerAddresses.Select(_ => AddServerHost(clients.Namespace)), clients]);
        for (int host = 0; host <= ClientHost; host++)
        {
            await network.ConfigureAsync(host, "link set lo up");
            await network.ConfigureAsync(host, $"link set {Interface} up txqueuelen 20000");
            await network.ConfigureAsync(host, $"address add {AddressOf(host)}/24 dev {Interface}");
        }
        await network.ConfigureAsync(ClientHost, $"address add {SecondClientAddress}/24 dev {Interface}");
        return network;
    }

    /// <summary>Connects from an address that no other client has, so the server sees another host.</summary>
    public static async Task<Socket> ConnectAsSecondHostAsync(EndPoint server, CancellationToken cancellation)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            socket.Bind(IPEndPoint.Parse(SecondClientAddress));
            await socket.ConnectAsync(server, cancellation);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Words in front of a command that run it on a host, under the same process id.</summary>
    public string[] CommandPrefix(int host) =>
        ["nsenter", $"--net=/proc/{Environment.ProcessId}/fd/{_namespaces[host]}", .. Sandbox.UsualPriority];

    public void Use(Profile profile, int nearServer = 0)
    {
        Process.State.RoundTripMs = profile.RoundTripMs;
        Process.State.NearRoundTripMs = profile.NearRoundTripMs;
        Process.State.NearServer = nearServer;
    }

    private static (int Namespace, int Tun) AddServerHost(int clientNamespace)
    {
        Libc.Check(Libc.Unshare(NewNetwork), "create a network namespace");
        try
        {
            return AddTun();
        }
        finally
        {
            // A new thread inherits the namespace of its creator, and any thread may create one for the pool.
            Libc.Check(Libc.EnterNamespace(clientNamespace, NewNetwork), "leave a network namespace");
        }
    }

    /// <summary>Adds a TUN device to this thread's namespace.</summary>
    private static (int Namespace, int Tun) AddTun()
    {
        int tun = Libc.Open(TunDevice, Libc.ReadWrite | Libc.NonBlocking);

        // An `ifreq` has 16 bytes of name, and then the flags.
        var request = new byte[40];
        Encoding.ASCII.GetBytes(Interface).CopyTo(request, 0);
        BitConverter.GetBytes(IpPacketsWithOffloadHeader).CopyTo(request, 16);
        Libc.Check(Libc.Control(tun, SetInterface, request), "create a TUN device");
        Libc.Check(Libc.Control(tun, SetOffload, ChecksumsAndSegmentation), "configure a TUN device");
        return (Libc.Open("/proc/thread-self/ns/net", Libc.CloseOnExec), tun);
    }

    private Task ConfigureAsync(int host, string words) =>
        CommandRun.RequireAsync([.. CommandPrefix(host), "ip", .. words.Split(' ')]);
}
