using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Data.Deploys;

/// <summary>How a deploy has ended. Only <see cref="Confirmed"/> has the exit status 0.</summary>
internal enum DeployResult
{
    Confirmed,

    /// <summary>The keys equal the source, but the services are not confirmed.</summary>
    Unconfirmed,

    /// <summary>The keys differ from the source, and this command has not undone them.</summary>
    Differs,

    Undone,

    /// <summary>The keys could not be read after the wait, or an undo has failed half-way.</summary>
    Unknown,
}

/// <summary>The result of `sync --wait`.</summary>
/// <param name="Services">The verdict on the change. Null if the wait has got none.</param>
internal sealed record DeployDocument(
    PlanDocument Plan, DeployResult Result, string Message, ServicesDocument? Services)
{
    public const string Schema = "kvd.deploy/1";

    private static readonly Fields<DeployDocument> s_fields = new Fields<DeployDocument>()
        .Include(PlanDocument.Fields, deploy => deploy.Plan)
        .Add("result", Shape.Word<DeployResult>(), deploy => deploy.Result,
            "confirmed: the services use the source's values. unconfirmed: the keys equal the source, but the services "
            + "have not confirmed them. differs: the keys differ from the source. "
            + "undone: the change has failed, and is reverted. unknown: a request has failed")
        .Add("message", Shape.Text, deploy => deploy.Message, "human-readable result")
        .Add("verdict", ServicesDocument.Embedded.OrNull(), deploy => deploy.Services,
            "the services at the end of the wait; null if that was interrupted or refused")
        .Add("undone_keys", Shape.List(Shape.Bytes), deploy => deploy.UndoneKeys,
            "the keys that --undo-on-failure has reverted")
        .Add("verdict_after_undo", ServicesDocument.Embedded.OrNull(), deploy => deploy.AfterUndo,
            "the services at the end of the wait that follows an undo");

    public IReadOnlyList<ReadOnlyMemory<byte>> UndoneKeys { get; init; } = [];

    public ServicesDocument? AfterUndo { get; init; }

    public static string JsonSchema() =>
        s_fields.JsonSchema(Schema, "The changes of a sync with --wait, and whether the services use the new values.");

    public DocumentWriter Json() => s_fields.Json(Schema, this);
}
