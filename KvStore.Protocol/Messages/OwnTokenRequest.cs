using System.Buffers;

namespace KvStore.Protocol.Messages;

/// <summary>The Tokens request with which any client asks for its own rights. <code>u8 1</code></summary>
internal static class OwnTokenRequest
{
    public const byte Tag = 1;

    public static void Encode(IBufferWriter<byte> output) => output.Write([Tag]);

    /// <summary>The reply has no hash of a secret.</summary>
    /// <param name="token">Null for a caller without one.</param>
    public static TokensReply ReplyTo(AccessToken? token, bool isSecured) =>
        new(isSecured, token is null ? [] : [token with { Hash = AccessToken.NoHash, NextHash = default }]);
}
