using System.Buffers;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

internal sealed class ReceiveBufferTests
{
    /// <summary>The frames fill several arrays, so some of them span two.</summary>
    [Test]
    public void Frames_may_be_cut_at_every_byte()
    {
        var random = new Random(1);
        byte[][] bodies = [.. ((int[])[0, 1, 3_100, 7, 5_000, 0]).Select(size => random.GetItems<byte>([1, 2, 3], size))];
        using var stream = new FrameBuffer();
        foreach (var body in bodies) FrameWriter.Write(stream, FrameType.Get, 1, body);
        var buffer = new ReceiveBuffer();
        for (var cut = 0; cut <= stream.Length; cut++)
        {
            var received = new List<byte[]>();
            foreach (var part in (Range[])[Range.EndAt(cut), Range.StartAt(cut)])
            {
                Add(buffer, stream.Written[part]);
                if (!buffer.TryRead(out var read)) continue;
                var rest = read.Buffer;
                while (FrameReader.TryRead(ref rest, Limits.FrameBytes, out var frame)) received.Add(frame.Body.ToArray());
                buffer.AdvanceTo(rest.Start, rest.End);
            }

            received.Count.ShouldBe(bodies.Length);
            received.Zip(bodies).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second)).ShouldBeTrue($"cut at {cut}");
        }
    }

    [Test]
    public void Only_examined_bytes_make_a_reader_wait()
    {
        var buffer = new ReceiveBuffer();
        Add(buffer, [1, 2, 3]);
        buffer.TryRead(out var read).ShouldBeTrue();
        buffer.AdvanceTo(read.Buffer.GetPosition(1), read.Buffer.GetPosition(2));
        buffer.TryRead(out read).ShouldBeTrue();
        buffer.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        buffer.TryRead(out _).ShouldBeFalse();
        buffer.End();
        buffer.TryRead(out read).ShouldBeTrue();
        read.IsCompleted.ShouldBeTrue();
        read.Buffer.ToArray().ShouldBe([2, 3]);
    }

    [Test]
    public void Reads_allocate_nothing_and_an_idle_buffer_keeps_no_array()
    {
        ReceiveBuffer[] buffers = [.. Enumerable.Range(0, 1_000).Select(_ => new ReceiveBuffer())];
        AllocatedByOneReadOfEach().ShouldBeLessThan(buffers.Length * ReceiveBuffer.MinBytes / 10);

        // The pool may drop its array at any time.
        AllocatedByOneReadOfEach().ShouldBeLessThan(3 * ReceiveBuffer.MinBytes);

        long AllocatedByOneReadOfEach()
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            foreach (var buffer in buffers)
            {
                Add(buffer, "get"u8);
                buffer.TryRead(out var read);
                buffer.AdvanceTo(read.Buffer.End, read.Buffer.End);
                buffer.GetSpan(1);
                buffer.Commit(0);
            }

            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    private static void Add(ReceiveBuffer buffer, ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var space = buffer.GetSpan(ReceiveBuffer.MinBytes);
            var count = Math.Min(space.Length, bytes.Length);
            bytes[..count].CopyTo(space);
            buffer.Commit(count);
            bytes = bytes[count..];
        }
    }
}
