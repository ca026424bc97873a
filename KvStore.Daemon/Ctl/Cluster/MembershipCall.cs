using System.CommandLine;
using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Cluster.Operations;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>The part that `cluster init`, `join`, `invite` and `replace` share: a request to the local node, and its reply.</summary>
internal static class MembershipCall
{
    /// <summary>Once all nodes have joined, they connect within a second, unless a firewall or a wrong address prevents it.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Elections take a second.</summary>
    private static readonly TimeSpan s_electionWait = TimeSpan.FromSeconds(5);

    public static Option<string?> AddressOption() => Symbols.Text(
        "--address", "HOST[:PORT]", "address to advertise to peers and clients; use it if the host has several addresses or a preferred DNS name");

    /// <summary>Repeats the request until the node is a member, or until only other nodes are missing. Prints the last reply.</summary>
    /// <param name="awaitsData">The command ends when the node has its share of the data.</param>
    /// <param name="text">Formats the reply as text.</param>
    /// <param name="json">Formats it as a document.</param>
    public static async Task<int> RunAsync(
        CtlContext context, Func<KvClient, ValueTask<InitReply>> send, bool awaitsData = false, Func<InitReply, string>? text = null,
        Func<InitReply, DocumentWriter>? json = null)
    {
        context = context.ToTheEnd();
        try
        {
            var reply = await PollAsync(context, send);
            context.Print((json ?? InitDocument.Json)(reply), (text ?? InitDocument.Text)(reply));
            if (!awaitsData || reply.Operation is not { } operation) return ExitCode.Done;
            context.Flush();
            return await OperationWait.FollowAsync(context, operation.Id, reply.Nodes.Select(node => node.Address));
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.OfOrder(e));
        }
    }

    private static async Task<InitReply> PollAsync(CtlContext context, Func<KvClient, ValueTask<InitReply>> send)
    {
        // The first answer may wait for DNS lookups and for a distant node.
        var timeout = context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_timeout;
        await using var client = await context.ConnectAsync(context.ClientOptions with { CoordinatorOnly = true, Timeout = timeout });
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var reply = await send(client);
            if (reply.IsMember && reply.Invitation.Length == 0 && await AwaitPrimariesAsync(client, context) is { } topology)
                WarnOfZones(context, topology, reply.Operation);
            if (reply.IsMember || reply.Nodes.Count < reply.Size) return reply;
            if (Stopwatch.GetElapsedTime(start) >= timeout)
            {
                throw new KvException(
                    KvError.Unavailable, reply.Obstacle.Length > 0 ? reply.Obstacle : "the nodes have not reached each other yet", Outcome.Unknown)
                {
                    Advice = "the nodes keep retrying. If a firewall blocks them, open the port of network.listen between them, "
                        + "or advertise another address with --address",
                };
            }

            await Task.Delay(s_pollInterval, context.Interrupted);
        }
    }

    /// <summary>The warnings come before the data moves, so that the operator can still cancel the operation.</summary>
    private static void WarnOfZones(CtlContext context, TopologyReply topology, ClusterOperation? operation)
    {
        var warnings = operation is null
            ? ZoneNames.TwinsOf(topology).Select(twin => $"{twin.What}. {twin.Advice}")
            : ZoneNames.Changes(topology, operation);
        foreach (var warning in warnings) context.Say(warning);
    }

    /// <summary>
    /// Waits until every partition has a primary, so that the next command works. The cluster is already bootstrapped, so errors do not matter here.
    /// </summary>
    /// <returns>The last topology that the node sent.</returns>
    private static async Task<TopologyReply?> AwaitPrimariesAsync(KvClient client, CtlContext context)
    {
        TopologyReply? topology = null;
        var start = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(start) < s_electionWait)
        {
            try
            {
                topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
                if (!topology.Leaders.Contains((ushort)0)) break;
            }
            catch (KvException e) when (e.Code is KvError.Starting or KvError.NotInitialized or KvError.Unavailable)
            {
                // The node is still opening its store.
            }
            catch (KvException)
            {
                break;
            }

            await Task.Delay(s_pollInterval, context.Interrupted);
        }

        return topology;
    }
}
