using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Why a request cannot be accepted.</summary>
/// <param name="Operation">The wrong operation or key, counted from 0. Null if it is not a single one.</param>
internal readonly record struct RequestFault(KvError Code, string Message, int? Operation = null)
{
    internal static RequestFault Invalid(string message) => new(KvError.InvalidRequest, message);

    internal static RequestFault TooLarge(string message) => new(KvError.TooLarge, message);

    /// <summary>Null if the key is valid.</summary>
    public static RequestFault? OfKey(ReadOnlySpan<byte> key) => key.Length switch
    {
        0 => Invalid("a key has at least one byte"),
        > Limits.KeyBytes => TooLarge($"a key of {key.Length} bytes is longer than {Limits.KeyBytes}"),
        _ => null,
    };
}
