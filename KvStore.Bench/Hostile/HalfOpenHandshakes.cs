using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using KvStore.Bench.Peers.Kvd;
using KvStore.Protocol.Wire;

namespace KvStore.Bench.Hostile;

/// <summary>Sends the first message of TLS on many connections, and falls silent. Each connection is replaced after the node's time limit.</summary>
/// <remarks>Faster replacement would measure this process, because it shares the processors with the nodes.</remarks>
internal sealed class HalfOpenHandshakes(int connections) : IHostileClient
{
    private static readonly TimeSpan Silence = TimeSpan.FromMilliseconds(Limits.HandshakeTimeoutMs);

    public string Name => "half-open-tls";

    public async Task RunAsync(KvdCluster cluster, CancellationToken stop)
    {
        IPEndPoint node = IPEndPoint.Parse(cluster.Endpoints[0]);
        byte[] handshake = await HandshakeAsync(node);
        await Task.WhenAll(Enumerable.Range(0, connections).Select(i => HandshakeForeverAsync(node, handshake, Silence * i / connections, stop)));
    }

    /// <summary>Returns the first bytes of a real TLS handshake, which can be replayed.</summary>
    private static async Task<byte[]> HandshakeAsync(IPEndPoint node)
    {
        using var written = new FirstWrite();
        await using var tls = new SslStream(written);
        try
        {
            await tls.AuthenticateAsClientAsync($"{node.Address}");
        }
        catch (IOException)
        {
            // The stream never answers, so the handshake fails.
        }
        return written.ToArray();
    }

    private static async Task HandshakeForeverAsync(IPEndPoint node, byte[] handshake, TimeSpan firstPause, CancellationToken stop)
    {
        await Task.Delay(firstPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (!stop.IsCancellationRequested)
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            try
            {
                await socket.ConnectAsync(node, stop);
                await socket.SendAsync(handshake, stop);
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // The node closed the connection, or the run was cancelled.
            }
            await Task.Delay(Silence, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Takes what is written, and has nothing to read.</summary>
    private sealed class FirstWrite : MemoryStream
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) => ValueTask.FromResult(0);
    }
}
