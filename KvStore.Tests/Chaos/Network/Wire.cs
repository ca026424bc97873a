using System.Diagnostics;
using KvStore.Core.Primitives;
using KvStore.Tests.Chaos.Nodes;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Tests.Chaos.Network;

/// <summary>
/// The network between the clients and the nodes: a TUN interface in each participant's namespace, and a thread for each that carries every
/// packet to its receiver, late, twice or not at all. So what happens to packets does not depend on which filters and queues a kernel has.
/// Lives as long as the process.
/// </summary>
internal sealed class Wire
{
    public const string Interface = "chaos";
    private const string Subnet = "10.99.0.";
    private const int ClientsHost = 100;

    /// <summary>The limit on the number of nodes over a whole run.</summary>
    public const int MaxNodes = ClientsHost - 1;

    private const int DestinationAt = 19; // the last byte of the receiver in an IPv4 header
    private const int LongestPacket = 65_536;

    private readonly SafeFileHandle?[] _devices = new SafeFileHandle?[MaxNodes + 1];
    private readonly object[] _linkGates = [.. Enumerable.Range(0, MaxNodes + 1).Select(_ => new object())];
    private readonly long[] _busyUntilNs = new long[MaxNodes + 1];
    private readonly LatePackets _late;
    private readonly Prng _random;

    public Wire(Prng random)
    {
        _random = random;
        _late = new LatePackets(NowNs, (to, packet) => NetworkCalls.WritePacket(_devices[to]!, packet));
        Attach(0);
    }

    public LinkConditions Links { get; } = new(MaxNodes + 1);

    /// <summary>Connects a node, whose namespace must exist; or with 0 the clients. One after the other.</summary>
    public void Attach(int participant)
    {
        var (device, random) = (Connect(participant), _random.Fork());
        Volatile.Write(ref _devices[participant], device);
        new Thread(() => Carry(participant, device, random)) { IsBackground = true, Name = $"wire {participant}" }.Start();
    }

    /// <summary>Returns the address of a node. Nodes are numbered from 1.</summary>
    public static string AddressOf(int node) => $"{Subnet}{node}";

    public static string NamespaceOf(int node) => $"n{node}";

    public static string NamespacePathOf(int node) => $"/run/netns/{NamespaceOf(node)}";

    /// <summary>The clients' interface is in the namespace of this process.</summary>
    private static SafeFileHandle Connect(int participant)
    {
        SafeFileHandle? device = null;
        Exception? failure = null;

        // A thread that has changed its namespace is not fit for anything else.
        var thread = new Thread(() =>
        {
            try
            {
                if (participant > 0) NetworkCalls.Enter(NamespacePathOf(participant));
                device = NetworkCalls.CreateTun(Interface);
            }
            catch (Exception e)
            {
                failure = e;
            }
        });
        thread.Start();
        thread.Join();
        if (device is null) throw new InvalidOperationException("no network interface can be made", failure);
        string[] where = participant > 0 ? ["-n", NamespaceOf(participant)] : [];
        SystemTool.Run("ip", [.. where, "addr", "add", $"{Subnet}{(participant == 0 ? ClientsHost : participant)}/24", "dev", Interface]);
        SystemTool.Run("ip", [.. where, "link", "set", Interface, "up"]);
        SystemTool.Run("ip", [.. where, "link", "set", "lo", "up"]);
        return device;
    }

    private void Carry(int from, SafeFileHandle device, Prng random)
    {
        var buffer = new byte[LongestPacket];
        while (NetworkCalls.ReadPacket(device, buffer) is var length and > 0)
        {
            var packet = buffer.AsSpan(0, length);
            if (length > DestinationAt && packet[0] >> 4 == 4) Forward(from, packet, random);
        }
    }

    private void Forward(int from, ReadOnlySpan<byte> packet, Prng random)
    {
        var to = packet[DestinationAt] == ClientsHost ? 0 : packet[DestinationAt];
        if (to >= _devices.Length || to == from || Volatile.Read(ref _devices[to]) is not { } receiver) return;
        PacketFate fate;
        var nowNs = NowNs();
        lock (_linkGates[to]) fate = PacketFate.Draw(Links, from, to, packet.Length, nowNs, ref _busyUntilNs[to], random);
        for (var i = 0; i < fate.Copies; i++)
        {
            if (fate.DelayNs == 0) NetworkCalls.WritePacket(receiver, packet);
            else _late.Add(to, packet, nowNs + fate.DelayNs);
        }
    }

    private static long NowNs() => Stopwatch.GetTimestamp() * (1_000_000_000 / Stopwatch.Frequency);
}
