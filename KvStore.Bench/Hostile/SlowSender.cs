using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Hostile;

/// <summary>
/// Holds many connections to the HTTP API of the first node, and visits a thousand of them a second. A visit sends the next part of a script, or replaces a
/// connection that the node has closed.
/// </summary>
/// <remarks>It has its own thread and avoids exceptions, because it would otherwise delay the ordinary clients in the thread pool of this process.</remarks>
/// <param name="scripts">The connections take them in turn.</param>
internal sealed class SlowSender(string name, int connections, params Script[] scripts) : IHostileClient
{
    private FirstAnswers _answers = new();

    public string Name => name;

    public bool IsHttp => true;

    public string Seen => _answers.ToString();

    public Task RunAsync(KvdCluster cluster, CancellationToken stop)
    {
        _answers = new FirstAnswers();
        IPEndPoint node = IPEndPoint.Parse(cluster.ApiAddresses[0]);
        return Task.Factory.StartNew(() => VisitForever(node, stop), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private void VisitForever(IPEndPoint node, CancellationToken stop)
    {
        Connection[] all = [.. Enumerable.Range(0, connections).Select(i => new Connection(node, scripts[i % scripts.Length], _answers))];
        var buffer = new byte[4 << 10];
        var clock = Stopwatch.StartNew();
        try
        {
            for (long visit = 0; !stop.IsCancellationRequested; visit++)
            {
                // The pause limits the load to a thousand visits a second.
                if (visit > clock.ElapsedMilliseconds)
                    Thread.Sleep(2);
                all[visit % connections].Visit(buffer);
            }
        }
        finally
        {
            foreach (Connection connection in all)
                connection.Close(isOpen: true);
        }
    }

    private sealed class Connection(IPEndPoint node, Script script, FirstAnswers answers)
    {
        private Socket? _socket;
        private bool _isAnswered;

        public void Visit(byte[] buffer)
        {
            if (_socket is not null && IsOpen(_socket, buffer))
            {
                _socket.Send(script.Repeated, SocketFlags.None, out _);
                return;
            }
            Close(isOpen: false);
            _socket = new Socket(node.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            _socket.Connect(node);
            _socket.Send(script.Opening, SocketFlags.None, out _);
            _socket.Blocking = false;
        }

        /// <param name="isOpen">Whether the node has left it open.</param>
        public void Close(bool isOpen)
        {
            if (_socket is not null && !_isAnswered)
                answers.Add([], isOpen);
            _socket?.Dispose();
            (_socket, _isAnswered) = (null, false);
        }

        private bool IsOpen(Socket socket, byte[] buffer)
        {
            int received = socket.Receive(buffer, SocketFlags.None, out SocketError error);
            if (received > 0 && !_isAnswered)
                answers.Add(buffer.AsSpan(0, received), isOpen: true);
            _isAnswered |= received > 0;
            return received > 0 || error == SocketError.WouldBlock;
        }
    }
}
