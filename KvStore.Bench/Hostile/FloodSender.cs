using System.Net;
using System.Net.Sockets;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Hostile;

/// <summary>Sends a script on each of its connections, as fast as the node takes it. All connections go to the first node.</summary>
/// <param name="scripts">The connections take them in turn.</param>
internal sealed class FloodSender(string name, int connections, params Script[] scripts) : IHostileClient
{
    private static readonly TimeSpan PauseAfterRefusal = TimeSpan.FromMilliseconds(10);

    private FirstAnswers _answers = new();

    public string Name => name;

    public bool IsHttp { get; init; }

    /// <summary>Whether it stops reading after the first status code. It then needs the values of <see cref="LargeValues"/>.</summary>
    public bool NeverReads { get; init; }

    public string Seen => IsHttp ? _answers.ToString() : "";

    public Task PrepareAsync(KvdCluster cluster, CancellationToken cancellation) =>
        NeverReads ? LargeValues.WriteAsync(cluster, cancellation) : Task.CompletedTask;

    public Task RunAsync(KvdCluster cluster, CancellationToken stop)
    {
        _answers = new FirstAnswers();
        IPEndPoint node = IPEndPoint.Parse(IsHttp ? cluster.ApiAddresses[0] : cluster.Endpoints[0]);
        return Task.WhenAll(
            Enumerable.Range(0, connections).Select(i => Task.Run(() => SendForeverAsync(node, scripts[i % scripts.Length], stop), CancellationToken.None)));
    }

    private static async Task SendAsync(Socket socket, ReadOnlyMemory<byte> bytes, CancellationToken stop)
    {
        while (bytes.Length > 0)
            bytes = bytes[await socket.SendAsync(bytes, stop)..];
    }

    private async Task SendForeverAsync(IPEndPoint node, Script script, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            try
            {
                await socket.ConnectAsync(node, stop);
                await SendAsync(socket, script.Opening, stop);
                Task answers = ForgetAnswersAsync(socket, stop);
                while (NeverReads || !answers.IsCompleted)
                    await SendAsync(socket, script.Repeated, stop);
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // The node closed the connection, or the run was cancelled.
            }
            await Task.Delay(PauseAfterRefusal, CancellationToken.None);
        }
    }

    private async Task ForgetAnswersAsync(Socket socket, CancellationToken stop)
    {
        var buffer = new byte[64 << 10];
        try
        {
            int received = await socket.ReceiveAsync(buffer.AsMemory(0, FirstAnswers.StartBytes), stop);
            _answers.Add(buffer.AsSpan(0, received), isOpen: false);
            while (!NeverReads && await socket.ReceiveAsync(buffer, stop) > 0)
            {
            }
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The sending task sees the failure too.
        }
    }
}
