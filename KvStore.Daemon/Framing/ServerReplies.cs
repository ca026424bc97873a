using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Framing;

/// <summary>Refuses a request, or with id 0 the connection.</summary>
internal static class ServerReplies
{
    public static void SendError(
        this FrameConnection connection, ulong requestId, KvError code, string message, bool hasEffect = false) =>
        connection.SendError(requestId, ErrorReply.Refusal(code, message, hasEffect));

    public static void SendError(this FrameConnection connection, ulong requestId, ErrorReply error)
    {
        using var body = new FrameBuffer();
        error.Encode(body);
        connection.TrySend(FrameType.Error, requestId, body.Written);
    }
}
