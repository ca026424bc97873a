using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>A gRPC client that shows its frames. It accepts no data on a stream before <see cref="Resume"/>.</summary>
internal sealed class RawHttp2 : IDisposable
{
    public const byte Data = 0, Headers = 1, Reset = 3, Settings = 4, GoAway = 7, WindowUpdate = 8;
    public const byte EndStream = 1, EndHeaders = 4, InitialWindow = 4, HeadBytes = 9;

    private readonly TcpClient _client;

    /// <summary>Returns when the server has answered with its settings.</summary>
    public RawHttp2(int port)
    {
        _client = new TcpClient("127.0.0.1", port) { ReceiveTimeout = 90_000, NoDelay = true };
        var greeting = new ArrayBufferWriter<byte>();
        greeting.Write(Preface);
        WriteFrame(greeting, Settings, 0, 0, [0, InitialWindow, 0, 0, 0, 0]);
        _client.GetStream().Write(greeting.WrittenSpan);
        FirstSettings = Read().Body;
    }

    public byte[] FirstSettings { get; }

    public static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public static void WriteFrame(IBufferWriter<byte> to, byte type, byte flags, int stream, ReadOnlySpan<byte> body)
    {
        var head = to.GetSpan(HeadBytes);
        BinaryPrimitives.WriteInt32BigEndian(head, (body.Length << 8) | type);
        head[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(head[5..], stream);
        to.Advance(HeadBytes);
        to.Write(body);
    }

    public static byte[] HeadersOf(string method, string token, params string[][] more)
    {
        string[][] fields =
        [
            [":method", "POST"], [":scheme", "http"], [":authority", "x"], [":path", $"/etcdserverpb.{method}"],
            ["content-type", "application/grpc"], ["te", "trailers"], ["token", token], .. more,
        ];
        var block = fields.Select(field => $"\0{(char)field[0].Length}{field[0]}{(char)field[1].Length}{field[1]}");
        return Encoding.ASCII.GetBytes(string.Concat(block));
    }

    public void Call(byte stream, string method, IMessage request, string token = "")
    {
        Send(Headers, EndHeaders, stream, HeadersOf(method, token));
        Send(Data, 0, stream, [0, 0, 0, 0, (byte)request.CalculateSize(), .. request.ToByteArray()]);
    }

    public void Resume(byte stream) => Send(WindowUpdate, 0, stream, [0, 1, 0, 0]);

    /// <summary>Returns the stream of the next frame of a type. Throws if the connection ends first.</summary>
    public int Await(byte type)
    {
        while (true)
            if (Read() is var frame && frame.Type == type) return frame.Stream;
    }

    public (byte Type, int Stream, byte[] Body) Read()
    {
        var head = new byte[HeadBytes];
        _client.GetStream().ReadExactly(head);
        var body = new byte[BinaryPrimitives.ReadInt32BigEndian(head) >> 8];
        _client.GetStream().ReadExactly(body);
        return (head[3], BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(5)), body);
    }

    public void Dispose() => _client.Dispose();

    public void Send(byte type, byte flags, int stream, byte[] body)
    {
        var frame = new ArrayBufferWriter<byte>();
        WriteFrame(frame, type, flags, stream, body);
        _client.GetStream().Write(frame.WrittenSpan);
    }
}
