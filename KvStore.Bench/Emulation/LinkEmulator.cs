using KvStore.Bench.Load;

namespace KvStore.Bench.Emulation;

/// <summary>Delays IPv4 packets between the TUN devices of the servers and, last, that of the clients.</summary>
internal sealed class LinkEmulator(int stateDescriptor, int[] devices) : Emulator(stateDescriptor, devices)
{
    public const string Kind = "links";

    private const int OffloadHeaderBytes = 10;
    private const int LastByteOfDestination = 19;

    protected override void Receive(int device, ReadOnlySpan<byte> message)
    {
        ReadOnlySpan<byte> packet = message[OffloadHeaderBytes..];
        if (packet[0] >> 4 != 4)
            return;
        int to = EmulatedNetwork.HostOf(packet[LastByteOfDestination]);
        bool isNear = Math.Min(device, to) == State.NearServer && Math.Max(device, to) == EmulatedNetwork.ClientHost;
        Send(to, Monotonic.NowMs + ((isNear ? State.NearRoundTripMs : State.RoundTripMs) / 2), message);
    }
}
