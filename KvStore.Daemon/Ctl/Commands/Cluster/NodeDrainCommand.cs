using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`node drain`: a node hands over what it leads and the fast writes that only it may have, and lets others lead until it restarts.</summary>
internal sealed class NodeDrainCommand : OrderCommand
{
    private static readonly TimeSpan s_askAgain = TimeSpan.FromMilliseconds(100);

    /// <summary>Others need a moment to take over, and seconds if they are behind.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    private readonly Argument<string> _node = Parameters.Operand("NODE", "its name");
    private readonly Option<bool> _undo = Parameters.Flag("--undo", "let it lead again");

    public NodeDrainCommand() : base("drain", "let other nodes take over what a node leads", "kvctl node drain n3")
    {
        Arguments.Add(_node);
        Options.Add(_undo);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new DrainRequest(parse.GetValue(_undo));
        var timeout = context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_timeout;
        await using var client = await context.ConnectAsync();
        var member = ClusterSurvey.Find(await client.TopologyAsync(cancellation: context.Interrupted), parse.GetRequiredValue(_node));
        for (var start = Stopwatch.GetTimestamp(); ;)
        {
            var left = await client.DrainAsync(member.Address, request, cancellation: context.Interrupted);
            if (request.IsUndo || left == default) break;
            if (Stopwatch.GetElapsedTime(start) >= timeout)
                throw new KvException(KvError.Unavailable, $"{member.Name} {Describe(left)}", Outcome.Unknown)
                {
                    Advice = $"{member.Name} still hands over. Keep its data until that is done. To wait for it, repeat the command. To lead again: 'sudo kvctl node drain {member.Name} --undo'",
                };
            await Task.Delay(s_askAgain, context.Interrupted);
        }

        context.Print(DrainDocument.Json(member.Name, request.IsUndo), request.IsUndo ? $"{member.Name} may lead again.\n" : $"{member.Name} is drained. Until it restarts, it leads only what no other node can. To undo that: 'sudo kvctl node drain {member.Name} --undo'.\n");
        return ExitCode.Done;
    }

    private static string Describe(DrainReply left) => left.Led > 0
        ? $"still leads {left.Led} partitions, because no other node can take them yet"
        : $"has {left.AtRiskWrites} fast writes that no majority has yet";
}
