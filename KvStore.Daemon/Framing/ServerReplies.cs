using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Framing;

/// <summary>Sends refusals on connections between nodes.</summary>
internal static class ServerReplies
{
    public static void SendError(FrameConnection connection, ulong requestId, KvError code, string message, bool hasEffect = false)
    {
        using var body = new FrameBuffer();
        ErrorReply.Refusal(code, message, hasEffect).Encode(body);
        connection.TrySend(FrameType.Error, requestId, body.Written);
    }
}
