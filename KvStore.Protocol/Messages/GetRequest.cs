using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>One key of a get, on the client's side.</summary>
/// <param name="AtLeast">
/// The answering replica must have reached this revision of the key's partition. <see cref="WireRevision.None"/> accepts any state.
/// </param>
internal readonly record struct GetKey(ReadOnlyMemory<byte> Key, WireRevision AtLeast = default);

/// <summary>
/// The body of a get.
/// <code>
/// u8 consistency, u8 flags (1 sizes only: no values), u16 count (1 to 1,000)
/// each: u16 key length, u8 flags (1 a revision follows), [revision at least], key
/// </code>
/// </summary>
internal static class GetRequest
{
    internal const int KeyMinSize = 3;
    internal const byte SizesOnlyFlag = 1;

    public static void Encode(IBufferWriter<byte> output, ReadConsistency consistency, ReadOnlySpan<byte> key, WireRevision atLeast = default) =>
        Encode(output, consistency, key, atLeast, sizesOnly: false);

    /// <param name="sizesOnly">See <see cref="GetRequestView.SizesOnly"/>.</param>
    public static void Encode(IBufferWriter<byte> output, ReadConsistency consistency, ReadOnlySpan<byte> key, WireRevision atLeast, bool sizesOnly)
    {
        var writer = new WireWriter(output);
        Begin(ref writer, consistency, sizesOnly, 1);
        Append(ref writer, key, atLeast);
        writer.Complete();
    }

    public static void Encode(IBufferWriter<byte> output, ReadConsistency consistency, ReadOnlySpan<GetKey> keys) =>
        Encode(output, consistency, keys, sizesOnly: false);

    /// <param name="sizesOnly">See <see cref="GetRequestView.SizesOnly"/>.</param>
    public static void Encode(IBufferWriter<byte> output, ReadConsistency consistency, ReadOnlySpan<GetKey> keys, bool sizesOnly)
    {
        var writer = new WireWriter(output);
        Begin(ref writer, consistency, sizesOnly, keys.Length);
        foreach (ref readonly var key in keys) Append(ref writer, key.Key.Span, key.AtLeast);
        writer.Complete();
    }

    /// <summary>Encodes a get of some keys of another get.</summary>
    /// <param name="places">Their positions there, ascending.</param>
    public static void Encode(IBufferWriter<byte> output, in GetRequestView view, IReadOnlyList<int> places) =>
        Encode(output, view.Consistency, view, places);

    /// <summary>The same with another consistency.</summary>
    /// <param name="places">Null for all keys.</param>
    internal static void Encode(
        IBufferWriter<byte> output, ReadConsistency consistency, in GetRequestView view, IReadOnlyList<int>? places = null)
    {
        places ??= [.. Enumerable.Range(0, view.Count)];
        var writer = new WireWriter(output);
        Begin(ref writer, consistency, view.SizesOnly, places.Count);
        var (position, next) = (0, 0);
        foreach (var key in view)
        {
            if (next == places.Count) break;
            if (position++ != places[next]) continue;
            Append(ref writer, key.Key, key.AtLeast);
            next++;
        }

        writer.Complete();
    }

    private static void Begin(ref WireWriter writer, ReadConsistency consistency, bool sizesOnly, int count)
    {
        writer.UInt8((byte)consistency);
        writer.UInt8(sizesOnly ? SizesOnlyFlag : (byte)0);
        writer.Count(count);
    }

    private static void Append(ref WireWriter writer, ReadOnlySpan<byte> key, in WireRevision atLeast)
    {
        writer.UInt16(checked((ushort)key.Length));
        writer.Bool(!atLeast.IsNone);
        if (!atLeast.IsNone) atLeast.Write(ref writer);
        writer.Bytes(key);
    }
}
