using System.Buffers;
using System.IO.Pipelines;

namespace KvStore.Protocol.Links;

/// <summary>Finds out whether a caller offers TLS 1.3. The runtime reports only the older version fields.</summary>
internal static class ClientHello
{
    private const int RecordHeadBytes = 5;
    private const int MaxRecordBytes = 16 << 10;

    /// <summary>The heads of record and message, a version, and 32 random bytes (RFC 8446, section 4.1.2).</summary>
    private const int FixedBytes = RecordHeadBytes + 4 + 2 + 32;

    private const byte SupportedVersions = 43;

    /// <summary>Waits for the first record, and consumes nothing.</summary>
    public static async Task<bool> OffersTls13Async(PipeReader input, CancellationToken cancellation)
    {
        while (true)
        {
            var read = await input.ReadAsync(cancellation).ConfigureAwait(false);
            var offers = OffersTls13(read.Buffer) ?? (read.IsCompleted || read.IsCanceled ? false : (bool?)null);
            input.AdvanceTo(read.Buffer.Start, offers is null ? read.Buffer.End : read.Buffer.Start);
            if (offers is { } known) return known;
        }
    }

    /// <summary>Returns null if the first record is incomplete. OpenSSL decides whether it is valid.</summary>
    internal static bool? OffersTls13(in ReadOnlySequence<byte> received)
    {
        if (received.Length < RecordHeadBytes) return null;
        var head = new SequenceReader<byte>(received.Slice(RecordHeadBytes - sizeof(short)));
        head.TryReadBigEndian(out short length);
        if (length is < FixedBytes or > MaxRecordBytes) return false;
        if (received.Length < RecordHeadBytes + length) return null;
        ReadOnlySpan<byte> rest = received.Slice(0, RecordHeadBytes + length).Slice(FixedBytes).ToArray();

        // The session id, the cipher suites and the compression methods come before the extensions.
        foreach (var lengthBytes in (ReadOnlySpan<int>)[1, 2, 1]) TakeVector(ref rest, lengthBytes);
        var extensions = TakeVector(ref rest, 2);
        while (extensions is [var high, var low, ..])
        {
            extensions = extensions[2..];
            var content = TakeVector(ref extensions, 2);
            if ((high, low) != (0, SupportedVersions)) continue;
            for (var versions = TakeVector(ref content, 1); versions.Length >= 2; versions = versions[2..])
                if (versions is [3, 4, ..]) return true;
        }

        return false;
    }

    /// <summary>Takes a length, and as many of its bytes as there are.</summary>
    private static ReadOnlySpan<byte> TakeVector(scoped ref ReadOnlySpan<byte> rest, int lengthBytes)
    {
        if (rest.Length < lengthBytes) return rest = [];
        var end = Math.Min(rest.Length, lengthBytes + (lengthBytes == 1 ? rest[0] : (rest[0] << 8) | rest[1]));
        var vector = rest[lengthBytes..end];
        rest = rest[end..];
        return vector;
    }
}
