using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Plans;

/// <summary>Shows a plan, asks before it deletes, and writes it.</summary>
internal static class PlanRun
{
    /// <param name="isPlan">Whether it only shows the plan.</param>
    /// <param name="asks">Whether it asks on a terminal before it deletes keys.</param>
    /// <returns>The exit status.</returns>
    public static async Task<int> RunAsync(KvClient client, KeyPlan plan, List<WriteOperation> writes, bool isPlan, bool asks, CtlContext context)
    {
        var topology = client.KnownTopology ?? await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        var writer = new PlanWriter(writes, topology.PartitionCount);
        if (plan.LeasedKey is { } leased) context.Say($"kvctl: records with a lease are left alone, such as '{KeyText.Display(leased)}'");
        if (!writer.IsAtomic) context.Say("kvctl: the changes are not atomic: that needs one hash tag, and at most 1,000 changes of 16 MiB together");
        var result = PlanDocument.Of(plan, isPlan);

        // A reader that leaves, such as head, must not end the command with a false success.
        context = context.ToTheEnd();
        if (!context.Settings.Json) context.Print(result.ChangesText);
        context.Flush();
        try
        {
            if (!isPlan && asks && result.Counts.Deleted > 0)
                await Confirmation.AskAsync(context, $"Keys to delete: {result.Counts.Deleted}. Continue?");
            if (!isPlan && writes.Count > 0) await Confirmation.AskAfterFallbackAsync(context, "Make these changes");
            if (!isPlan) await writer.RunAsync(client, context.Interrupted);
        }
        catch (KvException failure) when (writer.HasWritten)
        {
            context.Say("kvctl: only a part of the changes was made; --plan lists the rest");
            return context.Fail(CtlError.Of(failure, isHalfDone: true));
        }
        catch (KvException failure) when (failure.Outcome != Outcome.Unknown)
        {
            context.Say("kvctl: none of these changes was made");
            throw;
        }

        context.Print(result.Json(), result.CountsText);
        return ExitCode.Done;
    }
}
