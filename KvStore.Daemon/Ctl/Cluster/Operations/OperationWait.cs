using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>Waits for the end of an operation, and shows its progress.</summary>
internal static class OperationWait
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>The node that is asked may leave, and the others may elect a primary meanwhile.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    /// <param name="context">If it is interrupted, the operation continues.</param>
    /// <param name="id">The ID of the operation.</param>
    /// <param name="members">The addresses of nodes that are asked if the endpoints do not answer.</param>
    /// <param name="isBegun">Whether there is one, even if the members that answer do not know of it yet.</param>
    /// <exception cref="KvException">No node responds any more, or there is no such operation.</exception>
    public static async Task<int> RunAsync(CtlContext context, ulong id, IEnumerable<string> members, bool isBegun = false)
    {
        using var line = new ProgressLine(context);
        var last = "";
        try
        {
            while (true)
            {
                var cluster = await AskAsync(context, members);
                members = cluster.Topology.Members.Select(member => member.Address);
                if (Find(cluster.Topology, id) is { } operation)
                {
                    isBegun = true;
                    var progress = OperationProgress.Of(operation, cluster);
                    var document = OperationDocument.Text(progress);
                    if (context.Settings.Json && document != last) context.Print(OperationDocument.Json(progress));
                    if (context.Settings.Json) context.Flush();
                    last = document;
                    line.Show(progress);
                    if (!operation.IsOpen) return End(context, line, operation);
                }
                else if (!isBegun && !cluster.Members.Any(member => member.Status?.TopologyVersion >= id)) throw NotBegun(id);

                await Task.Delay(s_interval, context.Interrupted);
            }
        }
        catch (Exception e) when (context.Interrupted.IsCancellationRequested && e is OperationCanceledException or KvException { Code: KvError.Cancelled })
        {
            line.Dispose();
            context.Say($"operation {id} continues in the background. To wait for it, run 'sudo kvctl op wait {id}'");
            return ExitCode.Interrupted;
        }
    }

    /// <summary>The same for an operation that this command has begun. Whatever ends the waiting, the operation is there.</summary>
    /// <exception cref="KvException">No node responds any more. The outcome is unknown.</exception>
    public static async Task<int> FollowAsync(CtlContext context, ulong id, IEnumerable<string> members)
    {
        try
        {
            return await RunAsync(context, id, members, isBegun: true);
        }
        catch (KvException e)
        {
            throw new KvException(e.Code, e.Message, Outcome.Unknown)
            {
                Advice = $"operation {id} continues in the background. To wait for it, run 'sudo kvctl op wait {id}'",
            };
        }
    }

    /// <summary>Null if the node that answered does not know of it yet.</summary>
    /// <exception cref="KvException">There is none.</exception>
    public static ClusterOperation? Find(TopologyReply topology, ulong id) =>
        topology.Operations.FirstOrDefault(operation => operation.Id == id)
        ?? (topology.Version < id ? null : throw NotFound($"there is no operation {id}"));

    public static KvException NotBegun(ulong id) => NotFound($"there is no operation {id} yet");

    private static KvException NotFound(string message) => new(KvError.NotFound, message) { Advice = "'sudo kvctl op list' lists the operations" };

    private static int End(CtlContext context, ProgressLine line, ClusterOperation operation)
    {
        line.Dispose();
        var took = SpokenDuration.Of(TimeSpan.FromMilliseconds(operation.EndedMs - operation.StartedMs));
        if (!context.Settings.Json) context.Print($"{operation.Title}: {(operation.Result == OperationResult.Done ? "done" : "cancelled")} after {took}\n");
        return operation.Result == OperationResult.Done ? ExitCode.Done : ExitCode.Cancelled;
    }

    private static async Task<ClusterHealth> AskAsync(CtlContext context, IEnumerable<string> members)
    {
        var options = context.ClientOptions with { CoordinatorOnly = true, Endpoints = [.. context.Settings.Endpoints.Union(members)] };
        for (var start = Stopwatch.GetTimestamp(); ;)
        {
            try
            {
                await using var client = await context.ConnectAsync(options);
                return await ClusterSurvey.AskAsync(client, context);
            }
            catch (KvException e) when (e.Code != KvError.Cancelled && Stopwatch.GetElapsedTime(start) < s_timeout)
            {
                await Task.Delay(s_interval, context.Interrupted);
            }
        }
    }
}
