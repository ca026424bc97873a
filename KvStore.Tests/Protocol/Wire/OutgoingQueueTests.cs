using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Wire;

[TestFixture]
internal sealed class OutgoingQueueTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    [Test]
    public async Task In_a_scope_nothing_leaves_before_its_end_and_then_all_at_once()
    {
        var pipe = new Pipe();
        using var queue = new OutgoingQueue(new PipeLink(pipe), _ => { });
        FlushScope.Enter();
        queue.TryAppend("one"u8).ShouldBeTrue();
        queue.TryAppend("two"u8).ShouldBeTrue();
        pipe.Reader.TryRead(out _).ShouldBeFalse();
        FlushScope.Leave();
        (await pipe.Reader.ReadAsync()).Buffer.ToArray().ShouldBe("onetwo"u8.ToArray());
        queue.Enqueued.ShouldBe(6);
    }

    [Test]
    public async Task A_frame_does_not_wait_for_the_scope_of_another_thread()
    {
        var pipe = new Pipe();
        using var queue = new OutgoingQueue(new PipeLink(pipe), _ => { });
        using var appended = new ManualResetEventSlim();
        using var mayLeave = new ManualResetEventSlim();
        var slow = Task.Run(() =>
        {
            FlushScope.Enter();
            queue.TryAppend("slow"u8);
            appended.Set();
            mayLeave.Wait(Timeout);
            FlushScope.Leave();
        });
        appended.Wait(Timeout).ShouldBeTrue();
        await Task.Run(() =>
        {
            FlushScope.Enter();
            queue.TryAppend("fast"u8);
            FlushScope.Leave();
        });
        (await pipe.Reader.ReadAsync().AsTask().WaitAsync(Timeout)).Buffer.ToArray().ShouldBe("slowfast"u8.ToArray());
        mayLeave.Set();
        await slow;
    }

    [Test]
    public async Task Frames_of_many_threads_stay_whole_and_each_threads_in_order()
    {
        const int threads = 4;
        const int frames = 5_000;
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 4096, resumeWriterThreshold: 2048, useSynchronizationContext: false));
        using var queue = new OutgoingQueue(new PipeLink(pipe), _ => { });
        var writers = Enumerable.Range(0, threads).Select(thread => Task.Run(() =>
        {
            Span<byte> frame = stackalloc byte[8];
            for (var i = 0; i < frames; i++)
            {
                if (i % 7 == 0) FlushScope.Enter();
                BinaryPrimitives.WriteInt32LittleEndian(frame, thread);
                BinaryPrimitives.WriteInt32LittleEndian(frame[4..], i);
                queue.TryAppend(frame);
                if (i % 7 == 6 || i == frames - 1) FlushScope.Leave();
            }
        })).ToArray();
        var next = new int[threads];
        for (var read = 0; read < threads * frames;)
        {
            var result = await pipe.Reader.ReadAsync().AsTask().WaitAsync(Timeout);
            var buffer = result.Buffer;
            for (; buffer.Length >= 8; buffer = buffer.Slice(8), read++)
            {
                var bytes = buffer.Slice(0, 8).ToArray();
                BinaryPrimitives.ReadInt32LittleEndian(bytes.AsSpan(4)).ShouldBe(next[BinaryPrimitives.ReadInt32LittleEndian(bytes)]++);
            }

            pipe.Reader.AdvanceTo(buffer.Start, buffer.End);
        }

        await Task.WhenAll(writers);
        next.ShouldAllBe(count => count == frames);
    }

    /// <summary>A node counts what waits for a client. The count has to be what the queue takes.</summary>
    [Test]
    public async Task What_waits_for_a_slow_reader_takes_no_more_memory_than_its_size()
    {
        const int FrameBytes = 700_001;
        var bytes = new byte[25 * FrameBytes];
        new Random(1).NextBytes(bytes);
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 4096, resumeWriterThreshold: 2048, useSynchronizationContext: false));
        using var queue = new OutgoingQueue(new PipeLink(pipe), _ => { });
        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var at = 0; at < bytes.Length; at += FrameBytes) queue.TryAppend(bytes.AsSpan(at, FrameBytes));
        (GC.GetAllocatedBytesForCurrentThread() - before).ShouldBeLessThan(bytes.Length + (2 << 20));
        queue.IsHandedOver(0).ShouldBeTrue();
        queue.IsHandedOver(FrameBytes).ShouldBeFalse();

        var received = new byte[bytes.Length];
        await pipe.Reader.AsStream().ReadExactlyAsync(received).AsTask().WaitAsync(Timeout);
        received.AsSpan().SequenceEqual(bytes).ShouldBeTrue();
        queue.IsHandedOver((ulong)bytes.Length - 1).ShouldBeTrue();
    }

    /// <summary>Otherwise each wave of clients that never read would leave its memory as garbage.</summary>
    [Test]
    [NonParallelizable]
    public void All_returned_chunks_are_used_again()
    {
        const int Chunks = 400;
        var first = Enumerable.Range(0, Chunks).Select(_ => FrameMemory.Rent(FrameMemory.ChunkBytes)).ToList();
        first.ForEach(FrameMemory.Return);
        var second = Enumerable.Range(0, Chunks).Select(_ => FrameMemory.Rent(FrameMemory.ChunkBytes)).ToList();
        second.Except(first).ShouldBeEmpty();
    }

    [Test]
    public void A_closed_queue_takes_nothing()
    {
        var queue = new OutgoingQueue(new PipeLink(new Pipe()), _ => { });
        queue.Dispose();
        queue.TryAppend("late"u8).ShouldBeFalse();
    }

    private sealed class PipeLink(Pipe pipe) : ILink
    {
        public PipeReader Input => throw new NotSupportedException();

        public long BytesSent => 0;

        public bool TakesTurns => false;

        public async ValueTask<bool> SendAsync(ReadOnlyMemory<byte> bytes) => !(await pipe.Writer.WriteAsync(bytes)).IsCompleted;

        public void EndSending() => pipe.Writer.Complete();

        public void Dispose()
        {
        }
    }
}
