using System.CommandLine;
using System.Diagnostics;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`repair`: starts the periodic scrub now. The nodes compare all replicas and replace corrupt ones.</summary>
internal sealed class RepairCommand : CtlCommand
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>A request may take longer than the one before it. The first has no slack, so that the nodes read everything again.</summary>
    private static readonly TimeSpan s_slack = TimeSpan.FromSeconds(1);

    private readonly Argument<string?> _node = Symbols.OptionalOperand("NODE", "scrub only the partitions of this node");

    public RepairCommand() : base("repair", "compare all replicas now; replace corrupt ones", "kvctl repair") => Arguments.Add(_node);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        context = context.ToTheEnd();
        await using var client = await context.ConnectAsync();
        var end = await FollowAsync(context, client, parse.GetValue(_node));
        if (!context.Settings.Json) context.Print(RepairDocument.Text(end));
        return end.WithoutMajority.Count == 0 ? ExitCode.Done : ExitCode.Partial;
    }

    private static async Task<RepairProgress> FollowAsync(CtlContext context, KvClient client, string? name)
    {
        var start = Stopwatch.GetTimestamp();
        var (isReported, last, slack) = (false, "", TimeSpan.Zero);
        var findings = new HashSet<RepairFinding>();
        while (true)
        {
            // Nodes may join, leave or restart meanwhile.
            var topology = await context.Retry.RunAsync(_ => client.Admin.TopologyAsync(cancellation: context.Interrupted).AsTask(), context.Interrupted);
            var node = name is null ? (ushort)0 : ClusterSurvey.Find(topology, name).Node;
            int[] partitions = [.. Enumerable.Range(0, topology.PartitionCount).Where(partition => node == 0 || topology.ReplicasOf(partition).Contains(node))];
            var request = new RepairRequest((ulong)(Stopwatch.GetElapsedTime(start) + slack).TotalMilliseconds, node);
            slack = s_slack;
            var answers = await EachNode.AskAsync(
                topology, address => client.Admin.RepairAsync(address, request, s_interval, context.Interrupted));

            // A node that restarts loses its events, so they are collected here.
            var (names, elapsed) = (new NodeNames(topology), Stopwatch.GetElapsedTime(start));
            foreach (var (member, answer) in topology.Members.Zip(answers)) findings.UnionWith(RepairFinding.Of(names[member.Node]!, answer, elapsed));
            var progress = RepairProgress.Of(partitions, answers.OfType<RepairReply>()) with { Findings = [.. findings] };
            if ($"{progress} {findings.Count}" is var now && now != last) Show(context, progress);
            last = now;
            if (progress.IsDone) return progress;
            if (progress.IsStuck && !isReported)
                context.Say($"{Waiting(progress.Incomplete)}, because a node is down or data is moving: see 'kvctl cluster status'");
            isReported |= progress.IsStuck;
            await Task.Delay(s_interval, context.Interrupted);
        }
    }

    private static string Waiting(int partitions) => partitions == 1 ? "1 partition waits" : $"{partitions} partitions wait";

    private static void Show(CtlContext context, RepairProgress progress)
    {
        if (context.Settings.Json)
        {
            context.Print(RepairDocument.Json(progress));
            context.Flush();
        }
        else if (context.Streams.ErrorIsTerminal)
        {
            context.Streams.Error.Write(ProgressBar.ClearLine + (progress.IsDone ? "" : RepairDocument.Line(progress)));
        }
    }
}
