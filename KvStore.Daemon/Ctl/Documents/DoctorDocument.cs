using System.Text;
using KvStore.Daemon.Ctl.Doctor;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Documents;

/// <summary>What will do harm, and what to do about it.</summary>
internal static class DoctorDocument
{
    public const string Schema = "kvd.doctor/1";

    public static DocumentWriter Json(IReadOnlyList<DoctorFinding> complaints) => new DocumentWriter(Schema, ok: true)
        .List("findings", complaints, (item, complaint) => item.Text("what", complaint.What).Text("advice", complaint.Advice));

    /// <param name="complaints">All.</param>
    /// <param name="seen">What is well, if there are none: `3 nodes and this host are well`.</param>
    public static string Text(IReadOnlyList<DoctorFinding> complaints, string seen)
    {
        if (complaints.Count == 0) return HumanText.Wrap($"Nothing to mend: {seen}.");
        var text = new StringBuilder();
        foreach (var complaint in complaints) text.Append(text.Length > 0 ? "\n" : "").Append(HumanText.Wrap($"{complaint.What}. {complaint.Advice}"));
        return text.ToString();
    }

    public static string JsonSchema() => Shape.Document(
        Schema, ok: true, "What will do harm to the cluster or to the node on this host.",
        [
            new("findings", Shape.List(Shape.Object(
                new Field("what", Shape.Text, "for people: a sentence"),
                new Field("advice", Shape.Text, "what to do"))), "empty if there is nothing to mend"),
        ]);
}
