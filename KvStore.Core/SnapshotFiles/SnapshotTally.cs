using System.IO.Hashing;
using KvStore.Protocol.Messages;

namespace KvStore.Core.SnapshotFiles;

/// <summary>Counts records, and sums up what they are. Equal tallies mean equal data, however the records are spread over partitions.</summary>
/// <param name="Records">The number of all records.</param>
/// <param name="Bytes">The size of their keys and values.</param>
/// <param name="Expiring">Those among them that expire.</param>
/// <param name="Digest">
/// The sum, modulo 2^64, over the other ones: XXH3-64 of the key and the value behind it, with the length of the key as seed. So it does not depend on the
/// time.
/// </param>
internal readonly record struct SnapshotTally(ulong Records, ulong Bytes, ulong Expiring, ulong Digest)
{
    /// <summary>The records that never expire.</summary>
    public ulong Lasting => Records - Expiring;

    public static SnapshotTally operator +(SnapshotTally a, SnapshotTally b) =>
        new(a.Records + b.Records, a.Bytes + b.Bytes, a.Expiring + b.Expiring, unchecked(a.Digest + b.Digest));

    /// <summary>The tally of records as they stand in a snapshot.</summary>
    /// <exception cref="SnapshotException">They are not records.</exception>
    public static SnapshotTally Of(ReadOnlySpan<byte> records)
    {
        var tally = default(SnapshotTally);
        while (true)
        {
            var before = records;
            if (!SnapshotRecord.TryTake(ref records, out var record)) return tally;
            var bytes = record.Key.Length + record.Value.Length;
            var expires = record.ExpiresAtMs != 0;
            // Key and value stand at the end of the record, one behind the other.
            var keyAndValue = before[..^records.Length][^bytes..];
            tally += new SnapshotTally(1, (ulong)bytes, expires ? 1u : 0, expires ? 0 : XxHash3.HashToUInt64(keyAndValue, record.Key.Length));
        }
    }
}
