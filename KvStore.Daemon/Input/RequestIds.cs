using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Input;

/// <summary>Idempotency ids as people and scripts write them.</summary>
internal static class RequestIds
{
    public const string Expected = "a UUID, or TIME:NAME with a Unix time in milliseconds and a name of 1 to 56 bytes";

    /// <summary>A smaller time was given in seconds by mistake.</summary>
    private const ulong MinMs = 100_000_000_000;

    public static bool TryParse(ReadOnlySpan<byte> word, out IdempotencyId id) => IdempotencyId.TryParse(word, out id) && id.NotAfterMs >= MinMs;
}
