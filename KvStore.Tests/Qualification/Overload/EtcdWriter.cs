using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using System.Threading.Channels;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Tests.Processes.Etcd;
using static KvStore.Tests.Processes.Etcd.RawHttp2;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// Sends puts to the etcd listener, which has only strong writes. As Go's client does, it opens each stream as soon as
/// it may, on one connection, sends their data in turns, and tells the node its deadline, at which it cancels the
/// call. The libraries of .NET need more time for a refusal than the node.
/// </summary>
internal sealed class EtcdWriter(NetworkStream link, EtcdClient etcd) : IHeavyWriter
{
    /// <summary>Its keys have this prefix, which etcd's clients do not see.</summary>
    public const string Keyspace = "{etcd}";

    private const int GrpcHeadBytes = 5, MaxFrameBytes = 16 << 10, FirstWindow = 65_535;
    private const byte Ping = 6, Ack = 1, HeaderTableSize = 1, MaxStreams = 3, Cancel = 8;

    private readonly Lock _gate = new();
    private readonly Channel<bool> _wakeUp = Channel.CreateBounded<bool>(1);
    private readonly Queue<Call> _unopened = new(), _sending = new(), _byDeadline = new();
    private readonly Dictionary<int, Call> _open = [];
    private readonly Dictionary<long, byte[]> _putHeaders = [];
    private readonly PeriodicTimer _deadlines = new(TimeSpan.FromMilliseconds(20));
    private ArrayBufferWriter<byte> _output = new();
    private int _lastId = -1, _maxStreams, _window = FirstWindow, _streamWindow = FirstWindow;
    private bool _isClosed;

    public static async Task<IHeavyWriter> ConnectAsync(Target target)
    {
        var port = target.Node.EtcdPort!.Value;
        var etcd = new EtcdClient($"http://{target.Node.Address}:{port}");
        if (target.Secret is { } secret) await etcd.LogInAsync(Target.TokenName, secret);
        var link = new NetworkStream(await target.OpenAsync(port), ownsSocket: true);
        var writer = new EtcdWriter(link, etcd);
        writer._output.Write(Preface);

        // Without a table, each response has the text of its status.
        writer.Write(Settings, 0, 0, [0, HeaderTableSize, 0, 0, 0, 0]);
        writer.Write(WindowUpdate, 0, 0, [0x7f, 0, 0, 0]);
        _ = writer.SendAsync();
        _ = writer.ReceiveAsync();
        _ = writer.CancelLateCallsAsync();
        return writer;
    }

    public Task<string> PutAsync(string key, byte[] value)
    {
        var put = EtcdClient.Put(key[Keyspace.Length..]);
        put.Value = UnsafeByteOperations.UnsafeWrap(value);
        var call = new Call(null) { Rest = Framed(put) };
        lock (_gate)
        {
            if (_isClosed) return Task.FromResult("not sent");
            _unopened.Enqueue(call);
            _byDeadline.Enqueue(call);
        }

        _wakeUp.Writer.TryWrite(true);
        return call.Task;
    }

    /// <summary>Grants a lease, and returns a function that renews it on a stream of this connection.</summary>
    public async Task<Func<Task<bool>>> GrantAsync(int ttl)
    {
        var request = Framed(new LeaseId { ID = await etcd.GrantAsync(ttl) });
        var answers = Channel.CreateUnbounded<bool>();
        var stream = new Call(HeadersOf("Lease/LeaseKeepAlive", etcd.Token ?? "")) { Renewals = answers.Writer };
        await RenewAsync();
        return RenewAsync;

        async Task<bool> RenewAsync()
        {
            stream.Rest = request;
            lock (_gate) (stream.Id == 0 ? _unopened : _sending).Enqueue(stream);
            _wakeUp.Writer.TryWrite(true);
            return await answers.Reader.ReadAsync();
        }
    }

    public void Dispose()
    {
        _deadlines.Dispose();
        etcd.Dispose();
        link.Dispose();
    }

    private static byte[] Framed(IMessage request)
    {
        var message = new byte[GrpcHeadBytes + request.CalculateSize()];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), message.Length - GrpcHeadBytes);
        request.WriteTo(message.AsSpan(GrpcHeadBytes));
        return message;
    }

    private static string FailureIn(ReadOnlySpan<byte> fields) =>
        fields.IndexOf("etcdserver: too many requests"u8) >= 0 ? IHeavyWriter.Refused
            : string.Concat(Encoding.ASCII.GetString(fields).Split("grpc-message")[^1].Where(letter => letter >= ' '));

    private async Task CancelLateCallsAsync()
    {
        while (await _deadlines.WaitForNextTickAsync())
        {
            lock (_gate)
            {
                while (_byDeadline.TryPeek(out var call) && (call.Task.IsCompleted || call.IsLate))
                {
                    if (_open.ContainsKey(_byDeadline.Dequeue().Id)) Write(Reset, 0, call.Id, [0, 0, 0, Cancel]);
                    End(call, "cancelled at the deadline");
                }
            }

            _wakeUp.Writer.TryWrite(true);
        }
    }

    private async Task SendAsync()
    {
        var full = new ArrayBufferWriter<byte>();
        do
        {
            lock (_gate)
            {
                WriteCalls();
                (full, _output) = (_output, full);
            }

            if (full.WrittenCount > 0) await link.WriteAsync(full.WrittenMemory);
            full.ResetWrittenCount();
        }
        while (await _wakeUp.Reader.WaitToReadAsync() && _wakeUp.Reader.TryRead(out _));
    }

    private void WriteCalls()
    {
        WriteData();
        while (_open.Count < _maxStreams && _unopened.TryDequeue(out var call))
        {
            if (call.Task.IsCompleted) continue;
            (call.Id, call.Window) = (_lastId += 2, _streamWindow);
            _open.Add(call.Id, call);
            Write(Headers, EndHeaders, call.Id, call.Headers ?? PutHeaders(call.LeftMs));
            _sending.Enqueue(call);
            WriteData();
        }
    }

    private byte[] PutHeaders(long leftMs) => CollectionsMarshal.GetValueRefOrAddDefault(_putHeaders, leftMs, out _) ??=
        HeadersOf("KV/Put", etcd.Token ?? "", ["grpc-timeout", $"{Math.Max(1, leftMs)}m"]);

    private void WriteData()
    {
        while (_window > 0 && _sending.TryDequeue(out var call))
        {
            if (call.Task.IsCompleted) continue;
            var bytes = Math.Min(Math.Min(call.Rest.Length, MaxFrameBytes), Math.Min(call.Window, _window));
            var isLast = bytes == call.Rest.Length && call.Renewals is null;
            Write(Data, isLast ? EndStream : default, call.Id, call.Rest.Span[..bytes]);
            (call.Rest, call.Window, _window) = (call.Rest[bytes..], call.Window - bytes, _window - bytes);
            if (call is { Rest.IsEmpty: false, Window: > 0 }) _sending.Enqueue(call);
        }
    }

    private void Write(byte type, byte flags, int stream, ReadOnlySpan<byte> body) =>
        WriteFrame(_output, type, flags, stream, body);

    private async Task ReceiveAsync()
    {
        var (head, body) = (new byte[HeadBytes], new byte[MaxFrameBytes]);
        await using var input = new BufferedStream(link, 64 << 10);
        try
        {
            while (true)
            {
                await input.ReadExactlyAsync(head);
                var length = BinaryPrimitives.ReadInt32BigEndian(head) >> 8;
                await input.ReadExactlyAsync(body.AsMemory(0, length));
                var stream = BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(5));
                lock (_gate) Receive(type: head[3], flags: head[4], stream, body.AsSpan(0, length));
            }
        }
        finally
        {
            _wakeUp.Writer.Complete();
            lock (_gate)
            {
                _isClosed = true;
                foreach (var call in _open.Values.Concat(_unopened)) call.TrySetResult("the connection was closed");
            }
        }
    }

    private void Receive(byte type, byte flags, int stream, ReadOnlySpan<byte> body)
    {
        var call = _open.GetValueOrDefault(stream);
        switch (type)
        {
            case Settings when flags != Ack:
                for (; !body.IsEmpty; body = body[6..])
                {
                    if (body[1] == MaxStreams) _maxStreams = BinaryPrimitives.ReadInt32BigEndian(body[2..]);
                    if (body[1] == InitialWindow) _streamWindow = BinaryPrimitives.ReadInt32BigEndian(body[2..]);
                }

                Write(Settings, Ack, 0, []);
                break;
            case Ping:
                Write(Ping, Ack, 0, body);
                break;
            case WindowUpdate when stream == 0:
                _window += BinaryPrimitives.ReadInt32BigEndian(body);
                break;
            case WindowUpdate when call is { Rest.IsEmpty: false }:
                if (call.Window == 0) _sending.Enqueue(call);
                call.Window += BinaryPrimitives.ReadInt32BigEndian(body);
                break;
            case Data when call?.Renewals is { } renewals:
                renewals.TryWrite(LeaseResponse.Parser.ParseFrom(body[GrpcHeadBytes..]).TTL > 0);
                break;
            case Headers when call is not null && (flags & EndStream) != 0:
                End(call, body.IndexOf("grpc-status\u00010"u8) >= 0 ? IHeavyWriter.Acknowledged : FailureIn(body));
                break;
            case Reset when call is not null:
                End(call, $"reset with the code {body[^1]}");
                break;
        }

        if (type is Settings or Ping or WindowUpdate || _unopened.Count > 0) _wakeUp.Writer.TryWrite(true);
    }

    private void End(Call call, string answer)
    {
        _open.Remove(call.Id);
        call.TrySetResult(answer);
        call.Renewals?.TryWrite(false);
    }

    /// <param name="headers">Null for a put.</param>
    private sealed class Call(byte[]? headers)
        : TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        private readonly long _beganMs = Environment.TickCount64;

        public byte[]? Headers => headers;

        public long LeftMs => _beganMs + (long)(PutLoad.DeadlineSeconds * 1_000) - Environment.TickCount64;

        public bool IsLate => LeftMs < 0;

        /// <summary>Takes the results of a keep-alive stream. Null for a put.</summary>
        public ChannelWriter<bool>? Renewals { get; init; }

        public int Id { get; set; }

        public int Window { get; set; }

        /// <summary>The unsent part of the request.</summary>
        public ReadOnlyMemory<byte> Rest { get; set; }
    }
}
