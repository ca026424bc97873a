namespace KvStore.Protocol.Wire;

/// <summary>What is wrong with received bytes.</summary>
internal enum WireError : byte
{
    /// <summary>A body ends before its fields do.</summary>
    Truncated = 1,

    /// <summary>A field has a value that is not permitted.</summary>
    Malformed,

    /// <summary>The length field is above the limit.</summary>
    FrameTooLarge,

    /// <summary>The length field is below the size of the header.</summary>
    FrameTooSmall,

    BadChecksum,

    /// <summary>A compressed body does not decompress to the size it states.</summary>
    BadCompression,
}

/// <summary>
/// Received bytes violate the protocol. Readers and decoders throw no other exception. If <see cref="FrameReader"/> throws it, the stream is lost,
/// and the connection must be closed. If the decoder of a message throws it, only this request is invalid.
/// </summary>
internal sealed class WireException(WireError error, string message) : Exception(message)
{
    public WireError Error { get; } = error;

    /// <summary>The operation of a request that is wrong, counted from 0. Null if it is not a single one.</summary>
    public int? Operation { get; init; }
}
