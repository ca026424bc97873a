using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>
/// Pipelines strong puts on one connection of the HTTP API. At a high rate, an open loop cannot have a connection for
/// each put that waits.
/// </summary>
internal sealed class PipelinedHttpWriter(NetworkStream stream, string? secret) : IHeavyWriter
{
    private const string LengthField = "Content-Length: ";

    private readonly ConcurrentQueue<TaskCompletionSource<string>> _sent = new();
    private readonly Channel<Put> _unsent =
        Channel.CreateUnbounded<Put>(new() { SingleReader = true, AllowSynchronousContinuations = true });

    public static async Task<IHeavyWriter> ConnectAsync(Target target, int connections)
    {
        var writers = new IHeavyWriter[connections];
        for (var i = 0; i < connections; i++)
        {
            var socket = await target.OpenAsync(target.Node.ApiPort!.Value);
            var writer = new PipelinedHttpWriter(new NetworkStream(socket, ownsSocket: true), target.Secret);

            // If the connection breaks, its puts stay without an answer.
            _ = writer.SendAsync();
            _ = writer.ReceiveAsync();

            // A node limits the connections that have sent no request yet.
            await writer.PutAsync("connected", []);
            writers[i] = writer;
        }

        return new WriterGroup(writers, target);
    }

    public Task<string> PutAsync(string key, byte[] value)
    {
        var put = new Put(key, value, new(TaskCreationOptions.RunContinuationsAsynchronously));
        _unsent.Writer.TryWrite(put);
        return put.Answer.Task;
    }

    public void Dispose()
    {
        _unsent.Writer.TryComplete();
        stream.Dispose();
    }

    private async Task SendAsync()
    {
        var login = secret is null ? "" : $"Authorization: Bearer {secret}\r\n";
        await foreach (var (key, value, answer) in _unsent.Reader.ReadAllAsync())
        {
            var head = $"PUT /v1/keys/{key} HTTP/1.1\r\nHost: localhost\r\n{login}{LengthField}{value.Length}\r\n\r\n";
            _sent.Enqueue(answer);
            await stream.WriteAsync((byte[])[.. Encoding.ASCII.GetBytes(head), .. value]);
        }
    }

    private async Task ReceiveAsync()
    {
        using var reader = new StreamReader(stream, Encoding.Latin1, false, bufferSize: 16 << 10);
        while (await reader.ReadLineAsync() is { } status && _sent.TryDequeue(out var answer))
        {
            var length = 0;
            while (await reader.ReadLineAsync() is { Length: > 0 } field)
                if (field.StartsWith(LengthField, StringComparison.Ordinal))
                    length = int.Parse(field.AsSpan(LengthField.Length));
            if (length > 0) await reader.ReadBlockAsync(new char[length]);
            answer.SetResult(status.AsSpan("HTTP/1.1 ".Length, 3) switch
            {
                ['2', ..] => IHeavyWriter.Acknowledged,
                "429" => IHeavyWriter.Refused,
                _ => status,
            });
        }
    }

    private readonly record struct Put(string Key, byte[] Value, TaskCompletionSource<string> Answer);
}
