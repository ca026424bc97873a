using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Bench.Probes;

/// <summary>A round trip over loopback TCP between two threads that block in the kernel: no event loop, no framing.</summary>
internal static class LoopbackProbe
{
    private const int MessageBytes = 64;

    private const int LargeMessageBytes = 256 << 10;
    private const long ManyBytes = 4L << 30;

    /// <summary>Median round trip, in microseconds.</summary>
    public static double MedianRoundTripUs(TimeSpan duration)
    {
        (Socket client, Socket server) = Connect();
        using Socket ours = client, theirs = server;
        var echo = new Thread(() => Echo(server)) { IsBackground = true };
        echo.Start();

        double median = Measure(client, duration).QuantileNs(0.5) / 1000.0;
        client.Shutdown(SocketShutdown.Both);
        echo.Join();
        return median;
    }

    /// <summary>MB (10^6 bytes) a second of one connection, in one direction.</summary>
    public static double Rate()
    {
        (Socket client, Socket server) = Connect();
        using Socket ours = client, theirs = server;
        var sender = new Thread(() => Send(client)) { IsBackground = true };
        long started = Stopwatch.GetTimestamp();
        sender.Start();
        var message = new byte[LargeMessageBytes];
        while (server.Receive(message) > 0)
        {
        }
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        sender.Join();
        return ManyBytes / seconds / 1e6;
    }

    private static (Socket Client, Socket Server) Connect()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(1);
        var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        client.Connect(listener.LocalEndPoint!);
        Socket server = listener.Accept();
        server.NoDelay = true;
        return (client, server);
    }

    private static void Send(Socket client)
    {
        var message = new byte[LargeMessageBytes];
        for (long sent = 0; sent < ManyBytes; sent += message.Length)
            client.Send(message);
        client.Shutdown(SocketShutdown.Send);
    }

    private static LatencyHistogram Measure(Socket client, TimeSpan duration)
    {
        var latencies = new LatencyHistogram();
        var message = new byte[MessageBytes];
        long begin = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(begin) < duration)
        {
            long started = Stopwatch.GetTimestamp();
            client.Send(message);
            for (int received = 0; received < MessageBytes;)
                received += client.Receive(message.AsSpan(received));
            latencies.Record((long)Stopwatch.GetElapsedTime(started).TotalNanoseconds);
        }
        return latencies;
    }

    private static void Echo(Socket server)
    {
        var message = new byte[MessageBytes];
        for (int received; (received = server.Receive(message)) > 0;)
            server.Send(message.AsSpan(0, received));
    }
}
