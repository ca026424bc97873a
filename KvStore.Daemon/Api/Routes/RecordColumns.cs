using System.Buffers.Binary;
using System.Globalization;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>What a record in <see cref="RecordColumns"/> is, unless it is a current one.</summary>
[Flags]
internal enum ColumnFlags : byte
{
    None = 0,
    Absent = 1,
    Stale = 2,

    /// <summary>The value is an error document.</summary>
    Failed = 4,

    /// <summary>The key is the common prefix of several keys.</summary>
    Prefix = 8,
}

/// <param name="Record">Without a revision, its line is empty.</param>
/// <param name="Status">The HTTP status of a failure, which takes the place of the revision. 0 = none.</param>
internal readonly record struct ColumnRow(ScanRecord Record, ColumnFlags Flags, int Status = 0);

/// <summary>
/// Records in columns, which Python and JavaScript cut apart without parsing each record. Numbers are little-endian.
/// <code>
/// u32 count, u32 length of the body, count * u64 expiry, count * u64 lease, (2 count + 1) * u32 offset in the body,
/// count * u8 flags, the keys, the values, a line with the revision of each record
/// </code>
/// </summary>
internal static class RecordColumns
{
    public const string MediaType = "application/vnd.kvd.records";

    private const int HeadBytes = 2 * sizeof(uint);
    private const int MaxLineBytes = WireRevision.MaxTextBytes + 1;

    /// <summary>The last moment that JSON documents can show. A double holds it exactly.</summary>
    private const ulong MaxExpiryMs = Reporting.DocumentWriter.MaxUnixMs;

    public static ColumnFlags FlagsOf(ReadConsistency achieved) =>
        achieved == ReadConsistency.Nearest ? ColumnFlags.Stale : ColumnFlags.None;

    /// <exception cref="Protocol.Client.KvException">There is no memory for the body.</exception>
    public static async ValueTask<HttpResponse> RespondAsync(NodeCalls calls, int count, Func<int, ColumnRow> rowAt)
    {
        var layout = Layout.Of(count, rowAt);
        await calls.ReserveAsync(layout.MaxBytes);
        var body = calls.NewBody();
        Write(body, layout, rowAt);
        return new HttpResponse(200, MediaType, body.WrittenMemory);
    }

    public static void Write(FrameBuffer output, in Layout layout, Func<int, ColumnRow> rowAt)
    {
        var (count, key, value, line) = (layout.Count, layout.KeysAt, layout.ValuesAt, layout.LinesAt);
        var body = output.GetSpan(layout.MaxBytes);
        var expiries = body[HeadBytes..];
        var leases = expiries[(count * sizeof(ulong))..];
        var offsets = leases[(count * sizeof(ulong))..];
        var flags = body[(key - count)..];
        BinaryPrimitives.WriteInt32LittleEndian(offsets[(2 * count * sizeof(uint))..], line);
        for (var i = 0; i < count; i++)
        {
            var (record, kind, status) = rowAt(i);
            var expiryMs = Math.Min(record.ExpiresAtMs ?? 0, MaxExpiryMs);
            BinaryPrimitives.WriteUInt64LittleEndian(expiries[(i * sizeof(ulong))..], expiryMs);
            BinaryPrimitives.WriteUInt64LittleEndian(leases[(i * sizeof(ulong))..], record.Lease);
            BinaryPrimitives.WriteInt32LittleEndian(offsets[(i * sizeof(uint))..], key);
            BinaryPrimitives.WriteInt32LittleEndian(offsets[((count + i) * sizeof(uint))..], value);
            flags[i] = (byte)kind;
            record.Key.Span.CopyTo(body[key..]);
            record.Value.Span.CopyTo(body[value..]);
            (key, value) = (key + record.Key.Length, value + record.Value.Length);
            line += WriteLine(body[line..], record.Revision, status);
        }

        BinaryPrimitives.WriteInt32LittleEndian(body, count);
        BinaryPrimitives.WriteInt32LittleEndian(body[sizeof(uint)..], line);
        output.Advance(line);
    }

    private static int WriteLine(Span<byte> line, in WireRevision revision, int status)
    {
        var length = revision.IsNone ? 0 : revision.Format(line);
        if (status != 0) status.TryFormat(line, out length, provider: CultureInfo.InvariantCulture);
        line[length] = (byte)'\n';
        return length + 1;
    }

    /// <summary>Where the columns without a fixed size begin.</summary>
    public readonly record struct Layout(int Count, int KeysAt, int ValuesAt, int LinesAt)
    {
        public int MaxBytes => LinesAt + (Count * MaxLineBytes);

        public static Layout Of(int count, Func<int, ColumnRow> rowAt)
        {
            var (keyBytes, valueBytes) = (0, 0);
            for (var i = 0; i < count; i++)
            {
                var record = rowAt(i).Record;
                (keyBytes, valueBytes) = (keyBytes + record.Key.Length, valueBytes + record.Value.Length);
            }

            var keysAt = HeadBytes + (2 * count * sizeof(ulong)) + (((2 * count) + 1) * sizeof(uint)) + count;
            return new Layout(count, keysAt, keysAt + keyBytes, keysAt + keyBytes + valueBytes);
        }
    }
}
