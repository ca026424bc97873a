using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Net;
using KvStore.Bench.Emulation;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Bench.Hardware;

/// <summary>
/// The runaway client sends its own frames, because <see cref="KvClient"/> would retry and back off. Like that, it
/// asks the primaries, and sends deadlines and idempotency ids.
/// </summary>
internal sealed class KvdOverloadClients(KvdCluster cluster) : IOverloadClients
{
    private const int ConnectionsPerNode = 4;

    /// <summary>Together, the connections then hold more than a deadline's worth of puts.</summary>
    private const int MaxUnsentBytes = 16 << 20;

    private readonly Dictionary<(ushort Node, int Number), FrameConnection> _connections = [];
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<Answer>> _pending = new();
    private readonly WriteIds _ids = new(TimeProvider.System);
    private readonly ArrayBufferWriter<byte> _body = new();
    private readonly List<KvLock> _locks = [];
    private KvClient? _holder;
    private ushort[] _primaries = [];
    private ulong _lastId;

    public int LostLocks => _locks.Count(static held => held.Lost.IsCancellationRequested);

    public async Task StartAsync(CancellationToken cancellation)
    {
        _holder = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = cluster.Endpoints }, cancellation);
        var options = new LockOptions { Ttl = TimeSpan.FromSeconds(IOverloadClients.LockTtlSeconds) };
        for (int number = 0; number < IOverloadClients.Locks; number++)
            _locks.Add(await _holder.LockAsync($"lock-{number}", options, cancellation));

        TopologyReply topology = _holder.KnownTopology!;
        _primaries = [.. Enumerable.Range(0, topology.PartitionCount).Select(each => topology.ReplicasOf((ushort)each)[0])];
        foreach ((ushort node, string address) in topology.Members.Select(static each => (each.Node, each.Address)))
        {
            for (int number = 0; number < ConnectionsPerNode; number++)
                _connections[(node, number)] = await ConnectAsync(address, cancellation);
        }
    }

    public ValueTask<Answer> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        ushort primary = _primaries[KeyPartition.Of(key.Span, _primaries.Length)];
        FrameConnection connection = _connections[(primary, Random.Shared.Next(ConnectionsPerNode))];
        if (connection.PendingBytes > MaxUnsentBytes)
            return new(Answer.TimedOut);
        var deadline = Deadline.After(TimeSpan.FromMilliseconds(OpenLoop.UsualDeadlineMs));
        var write = new SingleWrite(new WriteOperation(WriteKind.Put, key, value), WriteMode.Strong, _ids.Next(deadline));
        var answer = new TaskCompletionSource<Answer>();
        lock (_body)
        {
            _pending[++_lastId] = answer;
            _body.ResetWrittenCount();
            write.Encode(_body);
            if (!connection.TrySend(FrameType.Write, _lastId, _body.WrittenSpan, new FrameOptions(deadline.ForServerMs)))
                Complete(_lastId, Answer.Failed);
        }
        return new(answer.Task);
    }

    public ValueTask DisposeAsync()
    {
        foreach (FrameConnection connection in _connections.Values)
            connection.Dispose();
        return _holder?.DisposeAsync() ?? default;
    }

    private static async Task<(ILink Link, IPEndPoint Remote)> LinkAsync(EndPoint to, CancellationToken cancellation) =>
        (new SocketLink(await EmulatedNetwork.ConnectAsSecondHostAsync(to, cancellation)), (IPEndPoint)to);

    private async Task<FrameConnection> ConnectAsync(string address, CancellationToken cancellation)
    {
        var call = new Dialler.Call(new Hello { Name = "runaway" }, TimeSpan.FromSeconds(10), LinkAsync, null);
        (FrameConnection connection, HelloAck ack) = await Dialler.DialAsync(address, call, DnsCache.Shared, cancellation);
        _ids.Observe(ack);

        // If the connection breaks, its pending puts time out.
        _ = connection.ReceiveAsync(() => ReceiveAsync(connection));
        return connection;
    }

    private async Task ReceiveAsync(FrameConnection connection)
    {
        PipeReader input = connection.Input;
        while (await input.ReadAsync() is { IsCompleted: false, IsCanceled: false, Buffer: var buffer })
        {
            while (FrameReader.TryRead(ref buffer, Limits.FrameBytes, out Frame frame))
                Receive(connection, frame);
            input.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    private void Receive(FrameConnection connection, in Frame frame)
    {
        using FrameBody body = FrameBody.Open(frame);
        switch (frame.Type)
        {
            case FrameType.Ping:
                connection.TrySend(FrameType.Pong, frame.RequestId, []);
                break;
            case FrameType.Error:
                Complete(frame.RequestId, AnswerOf(ErrorReply.Decode(body.Span).Code));
                break;
            case FrameType.WriteReply:
                WriteResult result = WriteReply.DecodeSingle(body.Span);
                if (result.Primary != 0)
                    _primaries[result.Partition] = result.Primary;
                Complete(frame.RequestId, AnswerOf(result.Error));
                break;
        }
    }

    private static Answer AnswerOf(KvError error) => error switch
    {
        KvError.None => Answer.Succeeded,
        KvError.Overloaded => Answer.Refused,
        KvError.DeadlineExceeded => Answer.TimedOut,
        _ => Answer.Failed,
    };

    private void Complete(ulong id, Answer answer)
    {
        if (_pending.TryRemove(id, out TaskCompletionSource<Answer>? pending))
            pending.SetResult(answer);
    }
}
