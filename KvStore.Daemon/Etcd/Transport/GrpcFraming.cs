using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>gRPC's messages: u8 1 = compressed, u32 length (big-endian), the bytes.</summary>
internal sealed class GrpcFraming : IMessageFraming
{
    public const int HeadBytes = 5;

    /// <summary>etcd's limit: that of a request, and half a MiB.</summary>
    private const int MaxMessageBytes = 2 << 20;

    private int _headRead;
    private uint _left;

    public bool IsBetweenMessages => _headRead == 0;

    public int MissingBytes => _headRead == HeadBytes ? (int)_left : 0;

    public int Take(ReadOnlySpan<byte> next, out bool isComplete)
    {
        var taken = 0;
        for (; _headRead < HeadBytes && taken < next.Length; _headRead++, taken++)
        {
            if (_headRead > 0) _left = (_left << 8) | next[taken];
            else if (next[taken] != 0) throw new EtcdException(GrpcCode.Unimplemented, "grpc: compressed messages are not supported");
        }

        isComplete = false;
        if (_headRead < HeadBytes) return taken;
        if (_left > MaxMessageBytes)
            throw new EtcdException(GrpcCode.ResourceExhausted, $"grpc: received message larger than max ({_left} vs. {MaxMessageBytes})");
        var body = (int)Math.Min(_left, next.Length - taken);
        _left -= (uint)body;
        isComplete = _left == 0;
        if (isComplete) _headRead = 0;
        return taken + body;
    }

    public T Parse<T>(ReadOnlySpan<byte> message)
        where T : IMessage<T>, new()
    {
        if (typeof(T) == typeof(TxnRequest)) TxnSize.Check(message[HeadBytes..]);
        try
        {
            return Known<T>.Parser.ParseFrom(message[HeadBytes..]);
        }
        catch (InvalidProtocolBufferException malformed)
        {
            throw new EtcdException(GrpcCode.Internal, $"grpc: error unmarshalling request: {malformed.Message}");
        }
    }

    /// <summary>Unknown fields would take many times their size in memory.</summary>
    private static class Known<T>
        where T : IMessage<T>, new()
    {
        public static readonly MessageParser<T> Parser = new MessageParser<T>(() => new T()).WithDiscardUnknownFields(true);
    }
}
