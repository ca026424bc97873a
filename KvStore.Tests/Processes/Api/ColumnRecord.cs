using System.Buffers.Binary;
using System.Text;
using Shouldly;

namespace KvStore.Tests.Processes.Api;

/// <summary>A record of a response in columns. It is read as docs/reference/http-api.md says.</summary>
internal sealed record ColumnRecord(string Key, string Value, string Line, long ExpiresAtMs, ulong Lease, byte Flags)
{
    public const string Accept = "Accept: application/vnd.kvd.records";

    public static ColumnRecord[] AllIn(ApiReply reply)
    {
        reply.Expect(200).Headers["Content-Type"].ShouldBe("application/vnd.kvd.records");
        var body = reply.Body;
        var count = NumberAt(0);
        (NumberAt(4), Offset(0)).ShouldBe((body.Length, 12 + (25 * count)));
        var lines = Encoding.ASCII.GetString(body.AsSpan(Offset(2 * count))).Split('\n');
        (lines.Length, lines[^1]).ShouldBe((count + 1, ""));
        return
        [
            .. Enumerable.Range(0, count).Select(i => new ColumnRecord(
                Field(i), Field(count + i), lines[i], (long)WideAt(8 + (8 * i)), WideAt(8 + (8 * (count + i))),
                body[12 + (24 * count) + i])),
        ];

        int NumberAt(int at) => BinaryPrimitives.ReadInt32LittleEndian(body.AsSpan(at));
        ulong WideAt(int at) => BinaryPrimitives.ReadUInt64LittleEndian(body.AsSpan(at));
        int Offset(int i) => NumberAt(8 + (16 * count) + (4 * i));
        string Field(int i) => Encoding.UTF8.GetString(body.AsSpan(Offset(i)..Offset(i + 1)));
    }
}
