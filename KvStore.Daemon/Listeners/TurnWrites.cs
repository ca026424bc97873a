using System.IO.Hashing;
using KvStore.Core.Node.Requests;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Lets a token that may read a prefix write that prefix's <see cref="TurnKey"/>, but store nothing else that way. Any
/// thread.
/// </summary>
internal sealed class TurnWrites
{
    /// <summary>How many different turns a token may write through one node, until that restarts.</summary>
    public const int KeysPerToken = 2_000;

    private readonly Dictionary<string, HashSet<ulong>> _keys = [];

    /// <summary>With a known seed, a client could find keys that count as one.</summary>
    private readonly long _seed = Random.Shared.NextInt64();

    public static bool MayUse(AccessToken token, ReadOnlySpan<byte> key) =>
        TurnKey.Contains(key) && token.Allows(AccessRole.Read) && token.Covers(TurnKey.PrefixOf(key), writes: false);

    /// <summary>Whether the request is one plain write of a turn, which the token may use.</summary>
    /// <exception cref="WireException">It is malformed.</exception>
    public static bool Allows(AccessToken token, FrameType type, ReadOnlySpan<byte> body) =>
        type == FrameType.Write && WriteRequestView.Decode(body) is { Count: 1, Mode: WriteMode.Strong } request
        && request.First is { Kind: WriteKind.Put or WriteKind.Delete, Lease: 0 }
        && request.First.Value.Length <= TurnKey.MaxValueBytes && MayUse(token, request.First.Key);

    /// <summary>Counts an authorized request. A token that may write other keys could fill a disk anyway.</summary>
    /// <returns>Why it is refused, or null.</returns>
    public RequestFault? FaultOf(in RequestFrame request)
    {
        if (request.Type != FrameType.Write || request.Context.Principal?.Token is not { } token
            || token.Allows(AccessRole.Write))
            return null;
        var key = XxHash3.HashToUInt64(WriteRequestView.Decode(request.Body).First.Key, _seed);
        lock (_keys)
        {
            if (!_keys.TryGetValue(token.Name, out var used)) _keys[token.Name] = used = [];
            if (used.Count < KeysPerToken) used.Add(key);
            return used.Contains(key) ? null : new RequestFault(
                KvError.TooLarge,
                $"the token {token.Name} has written {KeysPerToken} different turns: give this service another token");
        }
    }
}
