using System.Globalization;
using System.Text;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>A lease, and the holder if it is that of a lock.</summary>
internal static class LeaseDocument
{
    public const string Schema = "kvd.lease/1";

    /// <summary>The length at which the table truncates a value.</summary>
    private const int MaxShownBytes = 80;

    public static DocumentWriter Json(LeaseInfo lease)
    {
        var document = new DocumentWriter(Schema, ok: true)
            .Bytes("key", lease.Name.Span)
            .Lease(lease.Id)
            .Number("ttl_ms", (long)lease.TtlMs)
            .Number("remaining_ms", (long)lease.RemainingMs)
            .Number("keys", lease.Keys)
            .Optional("owner", lease.Owner);
        return lease.Fence == 0 ? document.Text("fence", null).Text("value", null) : document.Wide("fence", lease.Fence).Bytes("value", lease.Value.Span);
    }

    public static string Table(IReadOnlyCollection<LeaseInfo> leases)
    {
        if (leases.Count == 0) return "No leases.\n";
        var table = new TextTable("NAME", "ID", "TTL", "REMAINING", "KEYS", "OWNER", "FENCE", "VALUE").Right("TTL", "REMAINING", "KEYS", "FENCE");
        foreach (var lease in leases)
        {
            table.Add(
                KeyText.Display(lease.Name.Span), $"{lease.Id:x16}", Time(lease.TtlMs), Time(lease.RemainingMs), Digits(lease.Keys),
                lease.Owner.Length == 0 ? "-" : lease.Owner,
                lease.Fence == 0 ? "-" : Digits(lease.Fence), lease.Fence == 0 ? "-" : ValueText(lease.Value.Span));
        }

        var text = new StringBuilder();
        table.AppendTo(text);
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "A lease, and the holder if it is that of a lock.",
        [
            new("key", Shape.Bytes, "name of the lease; for a lock, its key"),
            new("lease", Shape.Pattern("^[0-9a-f]{16}$"), "lease ID"),
            new("ttl_ms", Shape.Integer, "its time to live"),
            new("remaining_ms", Shape.Integer, "time until it expires, unless it is renewed"),
            new("keys", Shape.Integer, "number of records attached to it"),
            new("owner", Shape.Text.OrNull(), "the token that granted it; null without one, and before feature level 3"),
            new("fence", Shape.Wide.OrNull(), "the lock's fencing token; null unless the record under the name is attached to the lease"),
            new("value", Shape.Bytes.OrNull(), "the first 1,024 bytes of that record's value; for a lock, its holder"),
        ]);

    private static string Digits(ulong number) => number.ToString(CultureInfo.InvariantCulture);

    private static string Time(ulong ms) => SpokenDuration.Of(TimeSpan.FromMilliseconds(ms));

    private static string ValueText(ReadOnlySpan<byte> value) =>
        value.Length <= MaxShownBytes ? KeyText.Display(value) : $"{KeyText.Display(value[..MaxShownBytes])}...";
}
