using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Health;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`node safe-to-stop` and `node safe-to-wipe`: whether the cluster works on without some nodes, and whether it has all of their data.</summary>
internal sealed class NodeSafetyCommand : CtlCommand
{
    private readonly Argument<string[]> _nodes = Parameters.Operands("NODE", "their names");
    private readonly Func<ClusterHealth, IReadOnlyCollection<ushort>, StopSafety> _judge;

    private NodeSafetyCommand(string name, string description, Func<ClusterHealth, IReadOnlyCollection<ushort>, StopSafety> judge) : base(name, description, $"kvctl node {name} n3")
    {
        _judge = judge;
        Arguments.Add(_nodes);
    }

    public static NodeSafetyCommand Stop() => new("safe-to-stop", "check whether nodes may stop now; status 0 or 5", StopSafety.ByHand);

    public static NodeSafetyCommand Wipe() => new("safe-to-wipe", "check whether their data may be deleted; status 0 or 5", StopSafety.WithoutData);

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var cluster = await ClusterSurvey.AskAsync(client, context);
        var safety = _judge(cluster, [.. parse.GetRequiredValue(_nodes).Select(name => ClusterSurvey.Find(cluster.Topology, name).Node)]);
        context.Print(StopDocument.Json(safety), StopDocument.Text(safety));
        return safety.IsSafe ? ExitCode.Done : ExitCode.Refused;
    }
}
