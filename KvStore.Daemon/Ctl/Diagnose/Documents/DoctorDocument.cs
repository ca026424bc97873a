using KvStore.Core.Rollouts;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>The findings of `kvctl doctor`, each with its advice.</summary>
internal static class DoctorDocument
{
    public const string Schema = "kvd.doctor/1";

    private static readonly Fields<DoctorFinding> s_finding = new Fields<DoctorFinding>()
        .Add("what", Shape.Text, finding => finding.What, "human-readable description")
        .Add("advice", Shape.Text, finding => finding.Advice, "what to do");

    private static readonly Fields<IEnumerable<DoctorFinding>> s_fields = new Fields<IEnumerable<DoctorFinding>>()
        .Add("findings", s_finding.List, findings => findings, "the problems found");

    public static DocumentWriter Json(IReadOnlyList<DoctorFinding> findings) => s_fields.Json(Schema, findings);

    /// <param name="seen">The summary if there are no findings: `3 nodes and this host are healthy`.</param>
    public static string Text(IReadOnlyList<DoctorFinding> findings, string seen)
    {
        if (findings.Count == 0) return HumanText.Wrap($"No problems found: {seen}.");
        return string.Join('\n', findings.Select(finding => finding.What.Split(TurnWait.BeforeCommand, 2) switch
        {
            [var cause, var command] =>
                HumanText.Wrap(cause + TurnWait.BeforeCommand.TrimEnd()) + $"  {command}\n"
                + HumanText.Wrap(finding.Advice),
            _ => HumanText.Wrap($"{finding.What}. {finding.Advice}"),
        }));
    }

    public static string JsonSchema() => s_fields.JsonSchema(Schema, "Risks to the cluster or to the local node.");
}
