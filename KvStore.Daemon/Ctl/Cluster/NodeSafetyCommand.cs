using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`node safe-to-stop` and `node safe-to-wipe`: checks whether quorum survives without some nodes, and whether other nodes have their data.</summary>
internal sealed class NodeSafetyCommand : CtlCommand
{
    private readonly Argument<string[]> _nodes = Symbols.Operands("NODE", "names of the nodes");
    private readonly Func<ClusterHealth, IReadOnlyCollection<ushort>, StopSafety> _check;

    private NodeSafetyCommand(string name, string description, Func<ClusterHealth, IReadOnlyCollection<ushort>, StopSafety> check)
        : base(name, description, $"kvctl node {name} n3")
    {
        _check = check;
        Arguments.Add(_nodes);
    }

    public static NodeSafetyCommand Stop() => new("safe-to-stop", "check whether quorum survives stopping the nodes", StopSafety.ByHand);

    public static NodeSafetyCommand Wipe() => new("safe-to-wipe", "check whether the nodes' data is safe to delete", StopSafety.WithoutData);

    public override string Details => "Exits with status 0 if it is safe, and with 5 if it is not. "
        + "It also names each service whose last instance runs on a host with the node's name.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        await using var client = await context.ConnectAsync();
        var cluster = await ClusterSurvey.AskAsync(client, context);
        var nodes = parse.GetRequiredValue(_nodes).Select(name => ClusterSurvey.Find(cluster.Topology, name)).ToList();
        var safety = _check(cluster, [.. nodes.Select(node => node.Node)]);
        context.Print(StopDocument.Json(safety), StopDocument.Text(safety));

        // A node has its host's name by default. The stop of kvd alone stops no service, so the status stays.
        var hosts = nodes.SelectMany(node => (string[])[node.Name, node.Address[..node.Address.LastIndexOf(':')]]);
        var services = await ServiceSurvey.AskAsync(client, context.Interrupted);
        if (ServiceCensus.NamesOf(services.LastOn(hosts)) is { } last)
            context.Warn($"if the whole host stops, these services lose their last instance: {last}");
        return safety.IsSafe ? ExitCode.Done : ExitCode.Refused;
    }
}
