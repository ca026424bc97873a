using KvStore.Daemon.Framing;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>Sends requests to other nodes over TCP, with TLS if there are credentials.</summary>
internal sealed class SocketMemberTransport : IMemberTransport
{
    public async Task<HelloAck> ProbeAsync(string address, Hello hello, TimeSpan timeout, Credentials? credentials, CancellationToken stop)
    {
        var (connection, ack) = await DialAsync(address, hello, timeout, credentials, stop);
        connection.Dispose();
        return ack;
    }

    public async Task<byte[]> RequestAsync(
        string address, Hello hello, FrameType type, ReadOnlyMemory<byte> body, TimeSpan timeout, Credentials? credentials, CancellationToken stop)
    {
        var (connection, ack) = await DialAsync(address, hello, timeout, credentials, stop);
        FeatureLevel.RequireFloor(ack, address, connection);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using var end = limit.Token.Register(connection.Dispose);
        limit.CancelAfter(timeout);
        byte[]? answer = null;
        ErrorReply? refusal = null;
        try
        {
            connection.FrameLimit = Limits.FrameBytes;
            connection.TrySend(type, 1, body.Span);

            await FrameReceiver.RunAsync(connection, (in Frame frame) =>
            {
                if (frame.RequestId != 1) return true;
                using var received = FrameBody.Open(frame);
                if (frame.Type == FrameType.Error) refusal = ErrorReply.Decode(received.Span);
                else answer = received.Span.ToArray();
                return false;
            });
        }
        catch (Exception e) when (e is IOException or InvalidOperationException or WireException)
        {
            throw new KvException(KvError.ConnectionLost, $"{address}: {e.Message}");
        }
        finally
        {
            connection.Dispose();
        }

        if (refusal is not null) throw new KvException(refusal, Outcome.None);
        return answer ?? throw new KvException(KvError.ConnectionLost, $"{address} gave no answer");
    }

    private static Task<(FrameConnection Connection, HelloAck Ack)> DialAsync(
        string address, Hello hello, TimeSpan timeout, Credentials? credentials, CancellationToken stop) =>
        Dialler.DialAsync(address, hello, timeout, stop, Dialler.ConnectAsPeerAsync, credentials);
}
