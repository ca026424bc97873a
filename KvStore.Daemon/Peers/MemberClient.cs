using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Framing;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Peers;

/// <summary>One question to another node, on a connection of its own.</summary>
internal static class MemberClient
{
    /// <summary>To another member. If this one knows the cluster as an open one, it may have been secured since.</summary>
    /// <exception cref="KvException">The node refused, or there is no answer.</exception>
    public static async Task<T> AskMemberAsync<T>(
        string address, FrameType type, ReadOnlyMemory<byte> body, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, ClusterFile cluster, CancellationToken stop)
        where T : class
    {
        var hello = new Hello { Name = BuildInfo.Version };
        try
        {
            return await AskAsync(address, hello, type, body, decode, timeout, cluster.Credentials, stop);
        }
        catch (KvException refusal) when (refusal.Code == KvError.Unauthorized && !cluster.Topology.IsSecured)
        {
            return await AskAsync(address, hello, type, body, decode, timeout, cluster.Pass, stop);
        }
    }

    /// <param name="timeout">For the connection, and then for the answer.</param>
    /// <param name="credentials">For the nodes of a secured cluster.</param>
    /// <param name="decode">Reads the answer. May only throw <see cref="WireException"/>.</param>
    /// <exception cref="KvException">The node refused, or there is no answer.</exception>
    public static async Task<T> AskAsync<T>(
        string address, Hello hello, FrameType type, ReadOnlyMemory<byte> body, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, Credentials? credentials, CancellationToken stop)
        where T : class
    {
        var (connection, _) = await Dialler.DialAsync(address, hello, timeout, stop, credentials: credentials);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using var end = limit.Token.Register(connection.Dispose);
        limit.CancelAfter(timeout);
        T? answer = null;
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
                else answer = decode(received.Span);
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
}
