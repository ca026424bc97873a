using System.CommandLine;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.History;

/// <summary>A command that shows and writes a plan of the <see cref="UndoPlanner"/>.</summary>
internal abstract class RevertingCommand(string name, string description, string example) : CtlCommand(name, description, example)
{
    protected PlanOptions Plan { get; } = new();

    protected static async Task<UndoPlanner> PlannerAsync(KvClient client, bool skipsIncomplete, CtlContext context) => new(
        await client.HistoryReaderAsync(context.Interrupted),
        async keys => await client.GetManyAsync(keys, ReadOptions.Quorum, context.Interrupted),
        (long)client.ClusterTimeMs)
    {
        SkipsIncomplete = skipsIncomplete,
        Unrecorded = new(
            async scan => await client.ScanPageAsync(scan, cancellation: context.Interrupted),
            async key => TurnRecord.Decode((await client.GetAsync(key, ReadOptions.Quorum, context.Interrupted)).Value)
                is not null),
    };

    /// <param name="prefix">The start of all keys of the plan.</param>
    /// <param name="namesKey">Whether the command line names its only key.</param>
    protected Task<int> WriteAsync(
        KvClient client, UndoPlan undone, byte[] prefix, ParseResult parse, CtlContext context, bool namesKey = false)
    {
        var plan = new KeyPlan(Plan.DetailOf(parse, context));
        undone.Steps.ForEach(plan.Add);
        var run = new PlanRun(client, plan, prefix, context.WritingAs(WriteOrigin.Manual(undone.Message)))
        {
            IsPlan = parse.GetValue(Plan.Plan),
            Asks = !parse.GetValue(Plan.Yes),
            Undone = undone,
            NeedsNoUndo = namesKey,
        };

        // The deletions come last, so that an interruption leaves too many keys rather than too few.
        return run.RunAsync([.. undone.Written.Select(step => step.Write!.Value).OrderBy(write => write.Kind == WriteKind.Delete)]);
    }
}
