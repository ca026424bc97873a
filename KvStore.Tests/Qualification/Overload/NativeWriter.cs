using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>Pipelines puts on one connection of the binary protocol.</summary>
internal sealed class NativeWriter(FrameConnection connection, WriteMode mode) : IHeavyWriter
{
    private readonly ConcurrentDictionary<ulong, TaskCompletionSource<string>> _answers = new();
    private readonly ArrayBufferWriter<byte> _body = new();
    private readonly Lock _sending = new();
    private ulong _lastId;

    public static async Task<IHeavyWriter> ConnectAsync(Target target)
    {
        var (connection, _) = await Dialler.DialAsync(
            target.Node.Endpoint, new Hello { Name = "heavy" }, Eventually.Deadline, CancellationToken.None,
            async (to, stop) => (new SocketLink(await target.OpenAsync(target.Node.Port, stop)), (IPEndPoint)to),
            target.Token);
        var writer = new NativeWriter(connection, target.Mode);

        // If the connection breaks, its puts stay without an answer, which fails a check.
        _ = connection.ReceiveAsync(writer.ReceiveAsync);

        // The dial has ended on the thread that receives, which the caller must not block.
        await Task.Yield();
        return writer;
    }

    public Task<string> PutAsync(string key, byte[] value)
    {
        lock (_sending)
        {
            var answer = _answers[++_lastId] = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _body.ResetWrittenCount();
            WriteRequest.Encode(_body, mode, [new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes(key), value)]);
            return connection.TrySend(FrameType.Write, _lastId, _body.WrittenSpan)
                ? answer.Task
                : Task.FromResult("not sent");
        }
    }

    public void Dispose() => connection.Dispose();

    private async Task ReceiveAsync()
    {
        while (await connection.Input.ReadAsync() is { IsCompleted: false, IsCanceled: false, Buffer: var buffer })
        {
            while (FrameReader.TryRead(ref buffer, Limits.FrameBytes, out var frame)) Receive(frame);
            connection.Input.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    private void Receive(in Frame frame)
    {
        using var body = FrameBody.Open(frame);
        switch (frame.Type)
        {
            case FrameType.Ping:
                connection.TrySend(FrameType.Pong, frame.RequestId, []);
                break;
            case FrameType.Error:
                var error = ErrorReply.Decode(body.Span);
                Complete(frame.RequestId, error.Code, error.Outcome);
                break;
            case FrameType.WriteReply:
                var result = WriteReply.DecodeSingle(body.Span);
                Complete(frame.RequestId, result.Error, result.Outcome);
                break;
        }
    }

    private void Complete(ulong id, KvError error, Outcome outcome)
    {
        if (!_answers.TryRemove(id, out var answer)) throw new InvalidDataException($"no put has the id {id}");
        answer.SetResult((error, outcome) switch
        {
            (KvError.None, _) => IHeavyWriter.Acknowledged,
            (KvError.Overloaded, Outcome.NotApplied) => IHeavyWriter.Refused,
            _ => $"{error}, {outcome}",
        });
    }
}
