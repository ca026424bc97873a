using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace KvStore.Tests.Protocol.Links;

/// <summary>Forwards a port of its own to a node, as a router does. It can add a round trip time, and drop connections.</summary>
internal sealed class PortForwarder : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly IPEndPoint _target;

    public PortForwarder(string target)
    {
        _target = IPEndPoint.Parse(target);
        _listener.Start();
        Address = $"{_listener.LocalEndpoint}";
        _ = AcceptAsync(_stop.Token);
    }

    public string Address { get; }

    /// <summary>The first bytes of a connection wait for one more, which stands for the TCP handshake.</summary>
    public TimeSpan RoundTrip { get; init; }

    /// <summary>Sees the first bytes of each connection. True closes it.</summary>
    public Func<byte[], Task<bool>> Drops { get; init; } = _ => Task.FromResult(false);

    public void Dispose()
    {
        _stop.Cancel();
        _listener.Dispose();
    }

    private static async Task HoldAsync(TimeSpan time, CancellationToken stop)
    {
        if (time < TimeSpan.FromMilliseconds(1)) return;
        using var timer = new PeriodicTimer(time);
        await timer.WaitForNextTickAsync(stop);
    }

    private async Task AcceptAsync(CancellationToken stop)
    {
        while (true) _ = ForwardAsync(await _listener.AcceptSocketAsync(stop), stop);
    }

    private async Task ForwardAsync(Socket accepted, CancellationToken stop)
    {
        using var outer = accepted;
        using var inner = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        outer.NoDelay = true;
        var first = new byte[4096];
        if (await Drops(first[..await outer.ReceiveAsync(first, SocketFlags.Peek, stop)])) return;
        await HoldAsync(RoundTrip, stop);
        await inner.ConnectAsync(_target, stop);
        await Task.WhenAny(CopyAsync(outer, inner, stop), CopyAsync(inner, outer, stop));
    }

    private async Task CopyAsync(Socket from, Socket to, CancellationToken stop)
    {
        var line = Channel.CreateUnbounded<(byte[] Bytes, long ReceivedAt)>();
        _ = FillAsync().ContinueWith(_ => line.Writer.Complete(), TaskScheduler.Default);
        await foreach (var (bytes, receivedAt) in line.Reader.ReadAllAsync(stop))
        {
            await HoldAsync((RoundTrip / 2) - Stopwatch.GetElapsedTime(receivedAt), stop);
            await to.SendAsync(bytes, stop);
        }

        async Task FillAsync()
        {
            var buffer = new byte[64 << 10];
            while (await from.ReceiveAsync(buffer, stop) is > 0 and var count) line.Writer.TryWrite((buffer[..count], Stopwatch.GetTimestamp()));
        }
    }
}
