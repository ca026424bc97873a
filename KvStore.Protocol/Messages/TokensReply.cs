using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The tokens of the cluster, and their use on this node. The request has no body.
/// <code>
/// u8 flags (1 the cluster is secured, 2 it changes its key, 4 it has revoked the token anybody),
/// list of <see cref="AccessToken"/>,
/// list of the tokens with which clients are connected, each: string name, u32 connections, u32 those that use the older secret or key,
/// u64 time, <see cref="Fingerprints"/>
/// </code>
/// </summary>
internal sealed record TokensReply(bool IsSecured, IReadOnlyList<AccessToken> Tokens)
{
    private const byte SecuredFlag = 1;
    private const byte ChangingFlag = 2;
    private const byte AnybodyFlag = 4;

    /// <summary>Whether a key rotation is unfinished. Both keys are valid, because not all clients know the newer one yet.</summary>
    public bool IsChangingKey { get; init; }

    /// <summary>Whether the cluster has ever revoked the token for callers without a secret.</summary>
    internal bool HasRevokedAnybody { get; init; }

    public IReadOnlyList<TokenUse> Uses { get; init; } = [];

    /// <summary>The fingerprints of the secrets and invitations that the cluster accepts no more.</summary>
    internal IReadOnlyList<ulong> Spent { get; init; } = [];

    /// <summary>The time by which the node judges the expiry of tokens, since the Unix epoch. 0 if it does not say.</summary>
    internal ulong TimeMs { get; init; }

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)((IsSecured ? SecuredFlag : 0) | (IsChangingKey ? ChangingFlag : 0)
            | (HasRevokedAnybody ? AnybodyFlag : 0)));
        writer.List(Tokens, AccessToken.EncodeListed);
        writer.List(Uses, static (ref WireWriter element, TokenUse use) =>
        {
            element.String(use.Name);
            element.UInt32(use.Connections);
            element.UInt32(use.Outdated);
        });
        writer.UInt64(TimeMs);
        Fingerprints.Write(ref writer, Spent);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static TokensReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var flags = reader.ReadUInt8();
        return new TokensReply((flags & SecuredFlag) != 0, reader.ReadList(AccessToken.DecodeListed, AccessToken.Most))
        {
            IsChangingKey = (flags & ChangingFlag) != 0,
            HasRevokedAnybody = (flags & AnybodyFlag) != 0,
            Uses = reader.ReadList(
                static (ref WireReader element) => new TokenUse(element.ReadString(), element.ReadUInt32(), element.ReadUInt32()), AccessToken.Most),
            TimeMs = reader.ReadUInt64(),
            Spent = Fingerprints.Read(ref reader),
        };
    }
}

/// <summary>How many clients are connected to a node with a token.</summary>
/// <param name="Name">The name of the token.</param>
/// <param name="Connections">The number of all its connections.</param>
/// <param name="Outdated">The number of those that use a secret or a key that is being rotated out.</param>
internal sealed record TokenUse(string Name, uint Connections, uint Outdated);
