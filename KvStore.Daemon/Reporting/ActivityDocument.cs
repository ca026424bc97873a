using System.Text;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>The busiest clients and keys.</summary>
internal static class ActivityDocument
{
    public const string Schema = "kvd.activity/1";

    private const int ShownRows = 20;

    private static readonly Fields<ActivityRow> s_rates = new Fields<ActivityRow>()
        .Add("client", Shape.Text, row => $"{row.Client}",
            "human-readable client; in top_keys, the key's busiest client")
        .Add("token", Shape.OptionalText, row => row.Client.TokenName, "that client's token")
        .Add("host", Shape.Text, row => row.Client.Host, "its IP address, or the node of a local operator")
        .Add("reads_per_second", Shape.Fraction(digits: 1), row => RateOf(row.Reads), "estimated reads")
        .Add("writes_per_second", Shape.Fraction(digits: 1), row => RateOf(row.Writes), "estimated writes");

    private static readonly Fields<ActivityRow> s_client = new Fields<ActivityRow>()
        .Include(s_rates, row => row)
        .Add("errors_per_second", Shape.Fraction(digits: 1), row => RateOf(row.Errors),
            "estimated failures, without failed conditions; 0 for other tokens if the caller is limited to prefixes");

    private static readonly Fields<ActivityRow> s_key = new Fields<ActivityRow>()
        .Add("key", Shape.Bytes, row => row.Key, "the key")
        .Add("is_prefix", Shape.Flag, row => row.IsPrefix,
            "whether key is a prefix: of a scan, a watch, or a key of over 256 bytes")
        .Include(s_rates, row => row);

    private static readonly Fields<(ActivityReply Reply, NodeNames Names)> s_fields =
        new Fields<(ActivityReply Reply, NodeNames Names)>()
        .Add("top_clients", s_client.List, top => top.Reply.Clients, "up to 100 clients, the busiest first")
        .Add("top_keys", s_key.List, top => top.Reply.Keys,
            "up to 100 keys that the caller may read, the busiest first")
        .Add("missing_nodes", Shape.Texts, top => top.Names.All(top.Reply.Missing),
            "the nodes that have not answered; their requests are missing");

    public static DocumentWriter Json(ActivityReply activity, NodeNames names) =>
        s_fields.Json(Schema, (activity, names));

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

        var text = new StringBuilder(rows.Count > 0 ? $"{table}" : "");
        text.Append(rows.Count > 0 ? "These are estimates from" : byKey ? "No visible key stands out in" : "No visible request is in")
            .Append(HumanText.Invariant($" a sample of the last {ActivityReply.WindowSeconds} s.\n"));
        return activity.Missing.Count == 0 ? $"{text}" : $"{text}They lack the clients of {string.Join(", ", names.All(activity.Missing))}.\n";
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The busiest clients and keys, estimated from a sample of the last five seconds.");

    private static double RateOf(long count) => (double)count / ActivityReply.WindowSeconds;

    private static string Shown(long count) =>
        RateOf(count) is > 0 and < 10 ? HumanText.Invariant($"{RateOf(count):F1}") : HumanText.Count((long)RateOf(count));
}
