namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>An output that fails, at once or, buffered, when it is flushed.</summary>
internal sealed class LostStream(Exception failure, bool buffered = true) : MemoryStream
{
    private readonly TaskCompletionSource _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Ends when a writer has hit the failure.</summary>
    public Task Lost => _lost.Task;

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (!buffered) Fail();
    }

    public override void Flush() => Fail();

    private void Fail()
    {
        _lost.TrySetResult();
        throw failure;
    }
}
