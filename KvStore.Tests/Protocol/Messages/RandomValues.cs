using KvStore.Protocol.Messages;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>The fields of random messages.</summary>
internal static class RandomValues
{
    public static NodeList RandomNodes(Random r)
    {
        var list = default(NodeList);
        for (var i = r.Next(5); i > 0; i--) list = list.With((ushort)r.Next(1, 65536));
        return list;
    }

    public static WriteMode Mode(Random r) => (WriteMode)r.Next(1, 3);

    public static ReadConsistency Reads(Random r) => (ReadConsistency)r.Next(1, 3);

    public static T[] RandomList<T>(Random r, int max, Func<Random, T> make, int min = 0) =>
        [.. Enumerable.Range(0, r.Next(min, max + 1)).Select(_ => make(r))];

    public static T? Maybe<T>(Random r, Func<Random, T> make)
        where T : struct => r.Next(2) == 0 ? null : make(r);

    public static byte[] Blob(Random r, int max, int min = 0)
    {
        var bytes = new byte[r.Next(min, max + 1)];
        r.NextBytes(bytes);
        return bytes;
    }

    public static string Text(Random r) => string.Concat(Enumerable.Range(0, r.Next(12)).Select(_ => "aZ9:.-é€😀"[r.Next(7)]));

    public static ulong U64(Random r) => (ulong)r.NextInt64(long.MinValue, long.MaxValue);

    public static UInt128 U128(Random r) => new(U64(r), U64(r));

    public static ushort U16(Random r) => (ushort)r.Next(65536);
}
