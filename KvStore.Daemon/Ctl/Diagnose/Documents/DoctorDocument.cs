using System.Text;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Diagnose.Documents;

/// <summary>The findings of `kvctl doctor`, each with its advice.</summary>
internal static class DoctorDocument
{
    public const string Schema = "kvd.doctor/1";

    public static DocumentWriter Json(IReadOnlyList<DoctorFinding> findings) => new DocumentWriter(Schema, ok: true)
        .List("findings", findings, (item, finding) => item.Text("what", finding.What).Text("advice", finding.Advice));

    /// <param name="seen">The summary if there are no findings: `3 nodes and this host are healthy`.</param>
    public static string Text(IReadOnlyList<DoctorFinding> findings, string seen)
    {
        if (findings.Count == 0) return HumanText.Wrap($"No problems found: {seen}.");
        var text = new StringBuilder();
        foreach (var finding in findings) text.Append(text.Length > 0 ? "\n" : "").Append(HumanText.Wrap($"{finding.What}. {finding.Advice}"));
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "Risks to the cluster or to the local node.",
        [
            new("findings", Shape.List(Shape.Object(
                new Field("what", Shape.Text, "human-readable description"),
                new Field("advice", Shape.Text, "what to do"))), "the problems found; may be empty"),
        ]);
}
