using System.Buffers;
using System.IO.Pipelines;

namespace KvStore.Daemon.Ctl.Data.Input;

/// <summary>
/// The input of an import. A manual import reads it more than once, to know its keys before it writes.
/// </summary>
internal static class ImportInput
{
    /// <summary>The most of a pipe that is kept in memory.</summary>
    public const int MaxPipedBytes = 32 << 20;

    /// <summary>
    /// Returns all of the input. The result can seek, unless the input is a pipe with more than the limit.
    /// </summary>
    public static async Task<Stream> BufferAsync(Stream input, CancellationToken cancellation)
    {
        if (input.CanSeek) return input;
        var pipe = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 << 10, leaveOpen: true));

        // A read of a pipe does not notice the token.
        var reading = pipe.ReadAtLeastAsync(MaxPipedBytes + 1, cancellation).AsTask();
        var start = (await reading.WaitAsync(cancellation)).Buffer;
        if (start.Length <= MaxPipedBytes) return new MemoryStream(start.ToArray());
        pipe.AdvanceTo(start.Start);
        return pipe.AsStream();
    }
}
