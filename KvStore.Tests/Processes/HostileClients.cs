using System.Buffers;
using System.Buffers.Binary;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Processes;

/// <summary>Misbehaving clients. Each runs until it is cancelled or disconnected, and none throws.</summary>
internal static class HostileClients
{
    /// <summary>More requests than a node accepts from a client that reads nothing.</summary>
    private const int Enough = 1_500;

    /// <summary>Sends requests all at once and never reads an answer.</summary>
    /// <returns>The number of requests sent.</returns>
    public static async Task<int> AskAndNeverReadAsync(RawConnection connection, byte[] key, CancellationToken enough)
    {
        var requests = Enumerable.Range(1, Enough)
            .SelectMany(id => RawConnection.FrameOf(FrameType.Get, (ulong)id, o => GetRequest.Encode(o, ReadConsistency.Quorum, key))).ToArray();
        try
        {
            return await connection.TrySendAsync(requests, enough) ? Enough : 0;
        }
        catch (OperationCanceledException)
        {
            return 0;
        }
    }

    /// <summary>Returns a request that is padded to the maximum frame size. If compressed, it is small on the wire and expands to that size.</summary>
    public static byte[] WithRubbish(FrameType type, bool compressed)
    {
        var get = new ArrayBufferWriter<byte>();
        GetRequest.Encode(get, ReadConsistency.Quorum, "key"u8);
        var body = new byte[Limits.FrameBytes - Frame.HeaderSize];
        get.WrittenSpan.CopyTo(body);
        var frame = new ArrayBufferWriter<byte>();
        FrameWriter.Write(frame, type, 1, body, new FrameOptions(Compress: compressed));
        return frame.WrittenSpan.ToArray();
    }

    /// <summary>Sends a frame repeatedly, as fast as the node reads it.</summary>
    /// <returns>The number of frames sent.</returns>
    public static async Task<long> SendForeverAsync(KvdProcess node, byte[] frame, CancellationToken enough)
    {
        var sent = 0L;
        using var connection = await RawConnection.HandshakeAsync(node);
        try
        {
            while (await connection.TrySendAsync(frame, enough)) sent++;
        }
        catch (OperationCanceledException)
        {
            // The test has cancelled the client.
        }

        return sent;
    }

    /// <summary>Sends <paramref name="bytes"/> one at a time, one a second, until all are sent or the node has closed.</summary>
    public static async Task SendOneByteASecondAsync(RawConnection connection, byte[] bytes, CancellationToken enough)
    {
        using var second = new PeriodicTimer(TimeSpan.FromSeconds(1));
        try
        {
            for (var i = 0; i < bytes.Length && await connection.TrySendAsync(bytes.AsMemory(i, 1), enough); i++) await second.WaitForNextTickAsync(enough);
        }
        catch (OperationCanceledException)
        {
            // The test has cancelled the client.
        }
    }

    /// <summary>Returns random bytes that begin like a short frame, so that the node has to check what follows.</summary>
    public static byte[] Garbage(Random random)
    {
        var garbage = new byte[random.Next(64, 4096)];
        random.NextBytes(garbage);
        BinaryPrimitives.WriteUInt32LittleEndian(garbage, 40);
        return garbage;
    }
}
