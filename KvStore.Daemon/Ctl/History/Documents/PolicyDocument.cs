using System.Text;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.History.Documents;

/// <summary>The prefixes that have a history.</summary>
internal static class PolicyDocument
{
    public const string Schema = "kvd.history-policies/1";

    /// <param name="changed">Null if the command changes nothing.</param>
    public static DocumentWriter Json(PolicySurvey survey, bool? changed = null)
    {
        var document = new DocumentWriter(Schema, ok: true).List("policies", survey.Policies, (item, policy) => item
            .Bytes("prefix", policy.Prefix.Span)
            .Number("keep", policy.Keep)
            .Number("for_ms", (long)policy.ForMs)
            .Moment("complete_since", policy.CompleteMs));
        return changed is null ? document.Wide("bytes", survey.Bytes) : document.Flag("changed", changed);
    }

    public static string Text(PolicySurvey survey)
    {
        if (survey.Policies.Count == 0) return "No prefix has a history. 'sudo kvctl history enable PREFIX' begins one.\n";
        var table = new TextTable("PREFIX", "KEEP", "FOR", "RECORDED SINCE").Right("KEEP");
        foreach (var policy in survey.Policies)
        {
            table.Add(
                KeyText.Display(policy.Prefix.Span), $"{policy.Keep}", DurationText.Format((long)policy.ForMs),
                DocumentWriter.MomentText(policy.CompleteMs));
        }

        var text = new StringBuilder();
        table.AppendTo(text);
        text.Append("A key with more than KEEP changes, or a purged one, reaches less far back.\n");
        return survey.Bytes == 0 ? $"{text}" : $"{text}The histories take {HumanText.Bytes(survey.Bytes)}.\n";
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "The prefixes that have a history.",
        [
            new("policies", Shape.List(Shape.Object(
                new Field("prefix", Shape.Bytes, "the prefix; of several, the longest applies to a key"),
                new Field("keep", Shape.Integer, "the most changes of one key"),
                new Field("for_ms", Shape.Integer, "how long a value is kept after it was replaced or deleted"),
                new Field("complete_since", Shape.Moment, "each key that has changed after this time has a history"))),
                "the policies that apply under the command's prefix"),
        ],
        optional:
        [
            new("bytes", Shape.Wide, "from list: the size of all key histories; 0 with a prefix"),
            new("changed", Shape.Flag, "from enable and disable: whether a policy has changed"),
        ]);
}
