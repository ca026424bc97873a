using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// What a caller may see of the sampled requests. A client's request has no body. Its node sends this to all nodes.
/// <code>u8 1 = with keys, string token, list of bytes16 prefixes</code>
/// </summary>
/// <param name="Token">The name of the caller's token, or empty.</param>
/// <param name="Prefixes">Empty for all keys. Otherwise only the token's own requests and those under these prefixes count.</param>
internal sealed record ActivityFilter(bool ShowsKeys, string Token, IReadOnlyList<ReadOnlyMemory<byte>> Prefixes)
{
    public static ActivityFilter Of(AccessToken? token) =>
        new(token?.Allows(AccessRole.Read) ?? true, token?.Name ?? "", token?.PrefixesFor(writes: false) ?? []);

    public bool Covers(ReadOnlyMemory<byte> key) => Prefixes.Count == 0 || Prefixes.Any(prefix => key.Span.StartsWith(prefix.Span));

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.Bool(ShowsKeys);
        writer.String(Token);
        writer.List(Prefixes, static (ref element, prefix) => element.Bytes16(prefix.Span));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ActivityFilter Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var filter = new ActivityFilter(
            reader.ReadBool(), reader.ReadString(), reader.ReadList<ReadOnlyMemory<byte>>(static (ref element) => element.ReadBytes16().ToArray(), 1_000));
        reader.End();
        return filter;
    }
}

/// <summary>
/// The estimated requests of a client or of a key within <see cref="ActivityReply.WindowSeconds"/>.
/// <code>author, bytes16 key, u8 1 = a prefix, u64 reads, u64 writes, u64 errors</code>
/// </summary>
/// <param name="Client">In the row of a key, its busiest client.</param>
/// <param name="IsPrefix">Whether the key is the start of a range, or of a key that was too long to keep.</param>
internal sealed record ActivityRow(Author Client, byte[] Key, bool IsPrefix, long Reads, long Writes, long Errors)
{
    public long Requests => Reads + Writes;

    public static void Encode(ref WireWriter writer, ActivityRow row)
    {
        row.Client.Encode(ref writer);
        writer.Bytes16(row.Key);
        writer.Bool(row.IsPrefix);
        writer.UInt64((ulong)row.Reads);
        writer.UInt64((ulong)row.Writes);
        writer.UInt64((ulong)row.Errors);
    }

    public static ActivityRow Decode(ref WireReader reader) => new(
        Author.Decode(ref reader), reader.ReadBytes16().ToArray(), reader.ReadBool(), (long)reader.ReadUInt64(), (long)reader.ReadUInt64(),
        (long)reader.ReadUInt64());
}

/// <summary>
/// The busiest clients and keys, the busiest first.
/// <code>list of clients, list of keys, numbers of the nodes that have not answered</code>
/// </summary>
internal sealed record ActivityReply(IReadOnlyList<ActivityRow> Clients, IReadOnlyList<ActivityRow> Keys, IReadOnlyList<ushort> Missing)
{
    public const int WindowSeconds = 5;
    public const int MaxRows = 100;

    /// <summary>Adds up the rows of each client and of each key, and keeps the busiest.</summary>
    public static ActivityReply Sum(IEnumerable<ActivityRow> clients, IEnumerable<ActivityRow> keys, IReadOnlyList<ushort> missing) => new(
        Busiest(clients.GroupBy(row => row.Client).Select(rows => Total(rows) with { Key = [], IsPrefix = false })),
        Busiest(keys.GroupBy(NameOf).Select(rows => Total(rows) with { Client = Busiest(rows.GroupBy(row => row.Client).Select(Total))[0].Client })),
        missing);

    /// <summary>Identifies the key of a row.</summary>
    public static (string, bool) NameOf(ActivityRow row) => (Convert.ToBase64String(row.Key), row.IsPrefix);

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Clients, ActivityRow.Encode);
        writer.List(Keys, ActivityRow.Encode);
        writer.Numbers(Missing);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ActivityReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new ActivityReply(
            reader.ReadList(ActivityRow.Decode, MaxRows), reader.ReadList(ActivityRow.Decode, MaxRows), reader.ReadNumbers(ushort.MaxValue));
    }

    private static ActivityRow Total(IEnumerable<ActivityRow> rows) =>
        rows.Aggregate((sum, row) => sum with { Reads = sum.Reads + row.Reads, Writes = sum.Writes + row.Writes, Errors = sum.Errors + row.Errors });

    private static ActivityRow[] Busiest(IEnumerable<ActivityRow> rows) => [.. rows.OrderByDescending(row => row.Requests).Take(MaxRows)];
}
