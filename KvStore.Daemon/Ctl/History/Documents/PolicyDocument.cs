using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History.Documents;

/// <summary>The prefixes that have a history.</summary>
internal static class PolicyDocument
{
    public const string Schema = "kvd.history-policies/1";

    private static readonly Fields<HistoryPolicy> s_policy = new Fields<HistoryPolicy>()
        .Add("prefix", Shape.Bytes, policy => policy.Prefix, "the prefix; if several match a key, the longest applies")
        .Add("keep", Shape.Integer, policy => policy.Keep, "how many changes are kept per key")
        .Add("for_ms", Shape.Integer, policy => (long)policy.ForMs,
            "how long a value is kept after it was replaced or deleted")
        .Add("complete_since", Shape.Moment, policy => policy.CompleteMs,
            "each key that has changed after this time has a history")
        .Add("only_manual", Shape.Flag, policy => policy.IsManual,
            "whether it records only manual changes, such as those of kvctl");

    private static readonly Fields<PolicySurvey> s_fields = new Fields<PolicySurvey>()
        .Add("policies", s_policy.List, survey => survey.Policies,
            "the policies that apply under the command's prefix");

    /// <param name="changed">Null if the command changes nothing.</param>
    public static DocumentWriter Json(PolicySurvey survey, bool? changed = null)
    {
        var document = s_fields.Json(Schema, survey);
        return changed is null ? document.Wide("bytes", survey.Bytes) : document.Flag("changed", changed);
    }

    public static string Text(PolicySurvey survey)
    {
        if (survey.Policies.Count == 0) return "No key has a history. 'sudo kvctl history enable --manual' begins one.\n";
        var table = new TextTable("PREFIX", "CHANGES", "KEEP", "FOR", "RECORDED SINCE").Right("KEEP");
        foreach (var policy in survey.Policies)
        {
            table.Add(
                policy.Prefix.IsEmpty ? "(all keys)" : KeyText.Display(policy.Prefix.Span), policy.IsManual ? "manual" : "all",
                $"{policy.Keep}", DurationText.Format((long)policy.ForMs),
                policy.CompleteMs == 0 ? "the bootstrap" : DocumentWriter.MomentText(policy.CompleteMs));
        }

        var text = $"{table}A key with more than KEEP changes, or a purged one, reaches less far back.\n";
        return survey.Bytes == 0 ? text : $"{text}The histories take {HumanText.Bytes(survey.Bytes)}.\n";
    }

    public static string JsonSchema() => s_fields.JsonSchema(
        Schema, "The prefixes that have a history.",
        optional:
        [
            new("bytes", Shape.Wide, "from list: the size of all key histories; 0 with a prefix"),
            new("changed", Shape.Flag, "from enable and disable: whether a policy has changed"),
        ]);
}
