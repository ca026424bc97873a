using System.Buffers.Binary;
using System.IO.Hashing;
using KvStore.Core.Node.Requests.Data;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>One page of a listing. It comes from a single scan, so it shows each partition at one moment.</summary>
/// <param name="Scan">It has a <see cref="ScanRequest.Listing"/>.</param>
internal sealed record KeyListing(ScanRequest Scan, ScanPage Page)
{
    public IReadOnlyList<ScanRecord> Lines => Page.Records;

    /// <summary>The first key that has not been looked at. Null at the end of the prefix.</summary>
    public byte[]? Next
    {
        get
        {
            if (!Page.More || !ScanCursor.TryResume(Scan with { Cursor = Page.Cursor }, out var next)) return null;
            if (Lines.Count == 0 || CommonPrefixOf(Lines[^1]) is not { IsEmpty: false } common) return next;
            if (!next.AsSpan().StartsWith(common)) return next;
            next = ScanRange.SuccessorOf(common);
            return next.Length > 0 && next.AsSpan().StartsWith(Scan.Prefix.Span) ? next : null;
        }
    }

    /// <summary>Returns the prefix for which a line stands. Empty if it is a record.</summary>
    public ReadOnlySpan<byte> CommonPrefixOf(in ScanRecord line) =>
        Scan.Listing!.CommonPrefixOf(line.Key.Span, Scan.Prefix.Length);

    /// <summary>Returns a hash that changes with the lines, and with whether more may follow.</summary>
    public string Hash()
    {
        var hash = new XxHash128();
        Span<byte> head = stackalloc byte[3 * sizeof(ulong)];
        foreach (var line in Lines)
        {
            var common = CommonPrefixOf(line).Length;
            var (key, revision) = common > 0 ? (line.Key[..common], default) : (line.Key, line.Revision);
            BinaryPrimitives.WriteUInt64LittleEndian(head, ((ulong)revision.Node << 32) | (uint)key.Length);
            BinaryPrimitives.WriteUInt64LittleEndian(head[8..], revision.Index);
            BinaryPrimitives.WriteUInt64LittleEndian(head[16..], revision.Ticks);
            hash.Append(head);
            hash.Append(key.Span);
        }

        if (Next is not null) hash.Append([1]);
        return Convert.ToHexStringLower(hash.GetCurrentHash());
    }
}
