using System.Buffers;
using System.IO.Pipelines;
using System.Net.Security;

namespace KvStore.Protocol.Links;

/// <summary>Finds out whether a caller offers TLS 1.3, or an ALPN name. The runtime reports neither before its handshake.</summary>
internal static class ClientHello
{
    private const int RecordHeadBytes = 5;
    private const int MessageHeadBytes = 4;
    private const byte HandshakeRecord = 22;

    /// <summary>These bound the work for a caller that sends its message slowly, in small parts.</summary>
    private const int MaxMessageBytes = 16 << 10;
    private const int MaxRecords = 64;

    /// <summary>The head of the message, a version, and 32 random bytes (RFC 8446, section 4.1.2).</summary>
    private const int FixedBytes = MessageHeadBytes + 2 + 32;

    private const byte ApplicationProtocols = 16;
    private const byte SupportedVersions = 43;

    /// <summary>Waits for the first message, and consumes nothing.</summary>
    public static Task<bool> OffersTls13Async(PipeReader input, CancellationToken cancellation) =>
        AskAsync(input, received => OffersTls13(received), cancellation);

    /// <inheritdoc cref="OffersTls13Async"/>
    public static Task<bool> OffersAsync(PipeReader input, SslApplicationProtocol protocol, CancellationToken cancellation) =>
        AskAsync(input, received => Offers(received, protocol), cancellation);

    /// <summary>Returns null if the first message is incomplete. OpenSSL decides whether it is valid.</summary>
    internal static bool? OffersTls13(in ReadOnlySequence<byte> received)
    {
        if (!TryFindExtension(received, SupportedVersions, out var content)) return null;
        for (var versions = TakeVector(ref content, 1); versions.Length >= 2; versions = versions[2..])
            if (versions is [3, 4, ..]) return true;
        return false;
    }

    /// <inheritdoc cref="OffersTls13"/>
    internal static bool? Offers(in ReadOnlySequence<byte> received, SslApplicationProtocol protocol)
    {
        if (!TryFindExtension(received, ApplicationProtocols, out var content)) return null;
        for (var names = TakeVector(ref content, 2); !names.IsEmpty;)
            if (TakeVector(ref names, 1).SequenceEqual(protocol.Protocol.Span)) return true;
        return false;
    }

    private static async Task<bool> AskAsync(PipeReader input, Func<ReadOnlySequence<byte>, bool?> ask, CancellationToken cancellation)
    {
        while (true)
        {
            var read = await input.ReadAsync(cancellation).ConfigureAwait(false);
            var offers = ask(read.Buffer) ?? (read.IsCompleted || read.IsCanceled ? false : (bool?)null);
            input.AdvanceTo(read.Buffer.Start, offers is null ? read.Buffer.End : read.Buffer.Start);
            if (offers is { } known) return known;
        }
    }

    /// <summary>Returns false if the first message is incomplete. An absent extension has no content.</summary>
    private static bool TryFindExtension(scoped in ReadOnlySequence<byte> received, byte type, out ReadOnlySpan<byte> found)
    {
        found = [];
        if (FirstMessageOf(received) is not { } message) return false;
        if (message.Length < FixedBytes) return true;
        ReadOnlySpan<byte> rest = message.AsSpan(FixedBytes);

        // The session id, the cipher suites and the compression methods come before the extensions.
        foreach (var lengthBytes in (ReadOnlySpan<int>)[1, 2, 1]) TakeVector(ref rest, lengthBytes);
        var extensions = TakeVector(ref rest, 2);
        while (extensions is [var high, var low, ..])
        {
            extensions = extensions[2..];
            var content = TakeVector(ref extensions, 2);
            if ((high, low) == (0, type)) found = content;
        }

        return true;
    }

    /// <summary>Joins the records of the message (RFC 8446, section 5.1). Returns null if more must come.</summary>
    private static byte[]? FirstMessageOf(in ReadOnlySequence<byte> received)
    {
        var message = new List<byte>();
        var reader = new SequenceReader<byte>(received);
        for (var records = 0; records < MaxRecords && !IsWhole(message); records++)
        {
            if (reader.Remaining < RecordHeadBytes) return null;
            reader.TryRead(out var type);
            reader.Advance(sizeof(short));
            reader.TryReadBigEndian(out short length);
            if (type != HandshakeRecord || length <= 0 || message.Count + length > MaxMessageBytes) break;
            if (!reader.TryReadExact(length, out var fragment)) return null;
            foreach (var part in fragment) message.AddRange(part.Span);
        }

        return [.. message];
    }

    private static bool IsWhole(List<byte> message) => message is [_, var high, var middle, var low, ..]
        && message.Count - MessageHeadBytes >= ((high << 16) | (middle << 8) | low);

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
