using KvStore.Core.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>A lease, and the holder if it is that of a lock.</summary>
internal static class LeaseDocument
{
    public const string Schema = "kvd.lease/1";

    /// <summary>The length at which the table truncates a value.</summary>
    private const int MaxShownBytes = 80;

    private static readonly Fields<LeaseInfo> s_fields = new Fields<LeaseInfo>()
        .Add("key", Shape.Bytes, lease => lease.Name, "name of the lease; for a lock, its key")
        .Add("lease", Shape.Hex, lease => lease.Id, "lease ID")
        .Add("ttl_ms", Shape.Integer, lease => (long)lease.TtlMs, "its time to live")
        .Add("remaining_ms", Shape.Integer, lease => (long)lease.RemainingMs,
            "time until it expires, unless it is renewed")
        .Add("keys", Shape.Integer, lease => lease.Keys, "number of records attached to it")
        .Add("owner", Shape.OptionalText, lease => lease.Owner,
            "the token that granted it; null without one, and before feature level 3")
        .Add("fence", Shape.Wide.OrNull(), lease => lease.Fence == 0 ? null : lease.Fence,
            "the lock's fencing token; null unless the record with this key is attached to the lease")
        .Add("value", Shape.Bytes.OrNull(), lease => lease.Fence == 0 ? null : (ReadOnlyMemory<byte>?)lease.Value,
            "the first 1,024 bytes of that record's value; for a lock, its holder")
        .Add("lock", Shape.Flag, lease => lease.IsLock,
            "whether that record is a lock, and not a registration; a listing says false before feature level 8");

    public static DocumentWriter Json(LeaseInfo lease) => s_fields.Json(Schema, lease);

    public static string Table(IReadOnlyCollection<LeaseInfo> leases)
    {
        if (leases.Count == 0) return "No leases.\n";
        var table = new TextTable("NAME", "ID", "TTL", "REMAINING", "KEYS", "OWNER", "FENCE", "VALUE").Right("TTL", "REMAINING", "KEYS", "FENCE");
        foreach (var lease in leases)
        {
            table.Add(
                KeyText.Display(lease.Name.Span), $"{lease.Id:x16}", Time(lease.TtlMs), Time(lease.RemainingMs), $"{lease.Keys}",
                lease.Owner.Length == 0 ? "-" : lease.Owner,
                lease.Fence == 0 ? "-" : $"{lease.Fence}", lease.Fence == 0 ? "-" : ValueText(lease.Value.Span));
        }

        return $"{table}";
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "A lease, and for a lock also its holder.");

    private static string Time(ulong ms) => SpokenDuration.Of(TimeSpan.FromMilliseconds(ms));

    private static string ValueText(ReadOnlySpan<byte> value) =>
        value.Length <= MaxShownBytes ? KeyText.Display(value) : $"{KeyText.Display(value[..MaxShownBytes])}...";
}
