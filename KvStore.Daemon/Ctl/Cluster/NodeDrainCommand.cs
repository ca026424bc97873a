using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`node drain`: a node transfers its leadership and replicates its fast writes. It avoids leading until it restarts.</summary>
internal sealed class NodeDrainCommand : AdminCommand
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>A leader transfer is quick, but takes seconds if the followers lag.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    private readonly Argument<string> _node = Symbols.Operand("NODE", "name of the node");
    private readonly Option<bool> _undo = Symbols.Flag("--undo", "end the drain, so that the node can be a primary again");

    public NodeDrainCommand() : base("drain", "move a node's primaries to other nodes", "kvctl node drain n3")
    {
        Arguments.Add(_node);
        Options.Add(_undo);
    }

    public override string Details =>
        "Also waits until the node's fast writes are replicated. The node keeps its replicas, and stays drained until it restarts.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new DrainRequest(parse.GetValue(_undo));
        var timeout = context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_timeout;
        await using var client = await context.ConnectAsync();
        var member = ClusterSurvey.Find(await client.Admin.TopologyAsync(cancellation: context.Interrupted), parse.GetRequiredValue(_node));
        for (var start = Stopwatch.GetTimestamp(); ;)
        {
            var left = await client.Admin.DrainAsync(member.Address, request, cancellation: context.Interrupted);
            if (request.IsUndo || left == default) break;
            if (Stopwatch.GetElapsedTime(start) >= timeout)
                throw new KvException(KvError.Unavailable, $"{member.Name} {Describe(left)}", Outcome.Unknown)
                {
                    Advice = $"{member.Name} is still draining. Keep its data until it has finished. Repeat the command to wait, "
                        + $"or cancel with 'sudo kvctl node drain {member.Name} --undo'",
                };
            await Task.Delay(s_pollInterval, context.Interrupted);
        }

        var text = request.IsUndo
            ? $"{member.Name} is no longer drained.\n"
            : $"{member.Name} is drained. Until it restarts, it leads a partition only if no other node can. "
                + $"To undo, run 'sudo kvctl node drain {member.Name} --undo'.\n";
        context.Print(DrainDocument.Json(member.Name, request.IsUndo), text);
        return ExitCode.Done;
    }

    private static string Describe(DrainReply left) => left.Led > 0
        ? $"still leads {left.Led} partitions, because no other node can take them yet"
        : $"has {left.AtRiskWrites} fast writes that are not yet replicated to a quorum";
}
