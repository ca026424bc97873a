using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>What `cluster init`, `join`, `invite` and `replace` have in common: an order to the node on this host, and the same answer.</summary>
internal static class MembershipCall
{
    /// <summary>When all nodes have come, they reach each other within a second, unless a firewall or a wrong address prevents it.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_askAgain = TimeSpan.FromMilliseconds(50);

    /// <summary>Elections take a second.</summary>
    private static readonly TimeSpan s_settling = TimeSpan.FromSeconds(5);

    public static Option<string?> AddressOption() => Parameters.Text(
        "--address", "HOST[:PORT]", "where the other nodes and the clients reach this node, if the host has several addresses or a better name");

    /// <summary>Repeats the order until the node is a member, or until only other nodes are missing. Prints the last answer.</summary>
    /// <param name="awaitsData">The command ends when the node has its share of the data.</param>
    /// <param name="text">Puts the answer into words for people.</param>
    public static async Task<int> RunAsync(CtlContext context, Func<KvClient, ValueTask<InitReply>> order, bool awaitsData = false, Func<InitReply, string>? text = null)
    {
        context = context.ToTheEnd();
        try
        {
            var reply = await GiveAsync(context, order);
            context.Print(InitDocument.Json(reply), (text ?? InitDocument.Text)(reply));
            if (!awaitsData || reply.Operation is not { } operation) return ExitCode.Done;
            context.Flush();
            return await OperationWait.FollowAsync(context, operation.Id, reply.Nodes.Select(node => node.Address));
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.OfOrder(e));
        }
    }

    private static async Task<InitReply> GiveAsync(CtlContext context, Func<KvClient, ValueTask<InitReply>> order)
    {
        // The first answer may wait for DNS lookups and for a distant node.
        var timeout = context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_timeout;
        await using var client = await context.ConnectAsync(context.ClientOptions with { CoordinatorOnly = true, Timeout = timeout });
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var reply = await order(client);
            if (reply.IsMember && reply.Invitation.Length == 0) await AwaitPrimariesAsync(client, context);
            if (reply.IsMember || reply.Nodes.Count < reply.Size) return reply;
            if (Stopwatch.GetElapsedTime(start) >= timeout)
            {
                throw new KvException(KvError.Unavailable, reply.Obstacle.Length > 0 ? reply.Obstacle : "the nodes have not reached each other yet", Outcome.Unknown)
                {
                    Advice = "the nodes go on trying. If a way is blocked, open the port of the data protocol between them, or name another address with --address",
                };
            }

            await Task.Delay(s_askAgain, context.Interrupted);
        }
    }

    /// <summary>Waits until every partition has a primary, so that the next command works. The cluster has begun already, so errors do not matter here.</summary>
    private static async Task AwaitPrimariesAsync(KvClient client, CtlContext context)
    {
        var start = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(start) < s_settling)
        {
            try
            {
                var topology = await client.TopologyAsync(cancellation: context.Interrupted);
                if (!topology.Leaders.Contains((ushort)0)) return;
            }
            catch (KvException e) when (e.Code is KvError.Starting or KvError.NotInitialized or KvError.Unavailable)
            {
                // The node still opens its store.
            }
            catch (KvException)
            {
                return;
            }

            await Task.Delay(s_askAgain, context.Interrupted);
        }
    }
}
