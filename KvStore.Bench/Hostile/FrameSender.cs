using System.Net;
using System.Net.Sockets;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Hostile;

/// <summary>Sends one frame again and again on each of its connections, as fast as the node takes it. All connections go to the first node.</summary>
internal sealed class FrameSender(string name, int connections, byte[] frame) : IHostileClient
{
    private static readonly TimeSpan PauseAfterRefusal = TimeSpan.FromMilliseconds(10);

    public string Name => name;

    public Task RunAsync(KvdCluster cluster, CancellationToken stop)
    {
        IPEndPoint node = IPEndPoint.Parse(cluster.Endpoints[0]);
        return Task.WhenAll(Enumerable.Range(0, connections).Select(_ => Task.Run(() => SendForeverAsync(node, stop), CancellationToken.None)));
    }

    private async Task SendForeverAsync(IPEndPoint node, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            try
            {
                await socket.ConnectAsync(node, stop);
                await socket.SendAsync(Frames.Hello(), stop);
                Task answers = ForgetAnswersAsync(socket, stop);
                while (!answers.IsCompleted)
                    await SendAsync(socket, stop);
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // The node closed the connection, or the run was cancelled.
            }
            await Task.Delay(PauseAfterRefusal, CancellationToken.None);
        }
    }

    private async Task SendAsync(Socket socket, CancellationToken stop)
    {
        for (ReadOnlyMemory<byte> rest = frame; rest.Length > 0;)
            rest = rest[await socket.SendAsync(rest, stop)..];
    }

    private static async Task ForgetAnswersAsync(Socket socket, CancellationToken stop)
    {
        var buffer = new byte[64 << 10];
        try
        {
            while (await socket.ReceiveAsync(buffer, stop) > 0)
            {
            }
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The sending task sees the failure too.
        }
    }
}
