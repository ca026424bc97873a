using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.SnapshotFiles;

/// <summary>
/// The tokens of a secured cluster, without any secret. In the file: bytes key pin, list of <see cref="AccessToken"/>,
/// <see cref="Fingerprints"/>.
/// </summary>
/// <param name="Key">The cluster's key, which their connection strings name.</param>
internal sealed record SnapshotTokens(KeyPin Key, IReadOnlyList<AccessToken> Tokens)
{
    /// <inheritdoc cref="TokensReply.Spent"/>
    internal IReadOnlyList<ulong> Spent { get; init; } = [];

    internal void Write(ref WireWriter writer)
    {
        writer.Bytes16(Key.ToBytes());
        writer.List(Tokens, AccessToken.EncodeListed);
        Fingerprints.Write(ref writer, Spent);
    }

    internal static SnapshotTokens Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        if (!KeyPin.TryRead(reader.ReadBytes16(), out var key)) throw new WireException(WireError.Malformed, "the key of the tokens has the wrong length");
        return new SnapshotTokens(key, reader.ReadList(AccessToken.DecodeListed, AccessToken.Most))
        {
            Spent = Fingerprints.Read(ref reader),
        };
    }
}
