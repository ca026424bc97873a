using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The busiest clients and keys.</summary>
internal static class ActivityDocument
{
    public const string Schema = "kvd.activity/1";

    private const int ShownRows = 20;

    private static Field[] Rates =>
    [
        new("client", Shape.Text, "human-readable client; for a key, its busiest one"),
        new("token", Shape.Text.OrNull(), "that client's token"),
        new("host", Shape.Text, "its IP address, or the node of a local operator"),
        new("reads_per_second", Shape.Number, "estimated reads"),
        new("writes_per_second", Shape.Number, "estimated writes"),
    ];

    private static Field Errors => new(
        "errors_per_second", Shape.Number,
        "estimated failures, without failed conditions; a token with prefixes gets 0 for other tokens");

    public static void RequireSupport(FeatureLevel level) => level.RequireSupport(FeatureLevel.Retention, "the busiest clients and keys");

    public static DocumentWriter Json(ActivityReply activity, NodeNames names) => new DocumentWriter(Schema, ok: true)
        .List("top_clients", activity.Clients, (item, row) => WriteRates(item, row).Fraction("errors_per_second", RateOf(row.Errors), 1))
        .List("top_keys", activity.Keys, (item, row) => WriteRates(item.Bytes("key", row.Key).Flag("is_prefix", row.IsPrefix), row))
        .Texts("missing_nodes", names.All(activity.Missing));

    public static string Text(ActivityReply activity, NodeNames names, bool byKey)
    {
        var rows = (byKey ? activity.Keys : activity.Clients).Take(ShownRows).ToList();
        var table = byKey
            ? new TextTable("READS/S", "WRITES/S", "BUSIEST CLIENT", "KEY").Right("READS/S", "WRITES/S")
            : new TextTable("READS/S", "WRITES/S", "ERRORS/S", "CLIENT").Right("READS/S", "WRITES/S", "ERRORS/S");
        foreach (var row in rows)
        {
            if (byKey) table.Add(Shown(row.Reads), Shown(row.Writes), $"{row.Client}", KeyText.Display(row.Key) + (row.IsPrefix ? " (prefix)" : ""));
            else table.Add(Shown(row.Reads), Shown(row.Writes), Shown(row.Errors), $"{row.Client}");
        }

        var text = new StringBuilder();
        if (rows.Count > 0) table.AppendTo(text);
        text.Append(rows.Count > 0 ? "These are estimates from" : byKey ? "No visible key stands out in" : "No visible request is in")
            .Append(HumanText.Invariant($" a sample of the last {ActivityReply.WindowSeconds} s.\n"));
        return activity.Missing.Count == 0 ? $"{text}" : $"{text}They lack the clients of {string.Join(", ", names.All(activity.Missing))}.\n";
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The busiest clients and keys, estimated from a sample of the last five seconds.",
        [
            new("top_clients", Shape.List(Shape.Object([.. Rates, Errors])),
                "up to 100 clients, the busiest first"),
            new("top_keys", Shape.List(Shape.Object(
                [RecordFields.Key, new("is_prefix", Shape.Flag, "whether it is the start of a scan, a watch, or a key of over 256 bytes"), .. Rates])),
                "up to 100 keys that the caller may read, the busiest first"),
            new("missing_nodes", Shape.List(Shape.Text), "the nodes that have not answered; their requests are missing"),
        ]);

    private static double RateOf(long count) => (double)count / ActivityReply.WindowSeconds;

    private static string Shown(long count) =>
        RateOf(count) is > 0 and < 10 ? HumanText.Invariant($"{RateOf(count):F1}") : HumanText.Count((long)RateOf(count));

    private static DocumentWriter WriteRates(DocumentWriter document, ActivityRow row) => document
        .Text("client", $"{row.Client}")
        .Optional("token", row.Client.TokenName)
        .Text("host", row.Client.Host)
        .Fraction("reads_per_second", RateOf(row.Reads), 1)
        .Fraction("writes_per_second", RateOf(row.Writes), 1);
}
