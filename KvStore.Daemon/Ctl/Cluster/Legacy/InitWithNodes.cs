using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Legacy;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Cluster.Legacy;

/// <summary>`cluster init --nodes A,B,C [--cluster-id ID] [--abort]` as commit f1293fbd had it. The options are hidden from help.</summary>
internal sealed class InitWithNodes
{
    private const string Committed = "committed";
    private const string Aborted = "aborted";

    private static readonly TimeSpan s_defaultTimeout = TimeSpan.FromSeconds(15);

    private readonly Option<string?> _nodes = Symbols.Text("--nodes", "A,B,C", "host:port of each member of an open cluster");
    private readonly Option<UInt128?> _clusterId =
        Symbols.Word<UInt128?>("--cluster-id", "ID", "the cluster's id", "32 hexadecimal digits, not all 0", TryParseId, otherwise: null);
    private readonly Option<bool> _abort = Symbols.Flag("--abort", "give up a bootstrap that has not finished");

    /// <param name="command">Gets the options.</param>
    /// <param name="excluded">Its options that do not go with --nodes.</param>
    public InitWithNodes(Command command, params Option[] excluded)
    {
        foreach (var option in (Option[])[_nodes, _clusterId, _abort])
        {
            option.Hidden = true;
            command.Options.Add(option);
        }

        command.Validators.Add(result =>
        {
            var hasNodes = result.GetResult(_nodes) is { Implicit: false };
            if (Array.Find(hasNodes ? excluded : [_clusterId, _abort], option => result.GetResult(option) is { Implicit: false }) is { } wrong)
                result.AddError(hasNodes ? $"--nodes and {wrong.Name} cannot be used together" : $"{wrong.Name} needs --nodes");
        });
    }

    /// <summary>The values of <c>state</c> that only this form prints.</summary>
    public static string[] States => [Committed, Aborted];

    /// <summary>The fields that only this form prints.</summary>
    public static Field[] Fields =>
    [
        new("cluster_id", Shape.Id, "only with --nodes: the cluster's identity"),
        new("partitions", Shape.Integer, "only with --nodes: how many partitions there are"),
    ];

    public bool IsAsked(ParseResult parse) => parse.GetResult(_nodes) is { Implicit: false };

    public async Task<int> RunAsync(ParseResult parse, CtlContext context, long? partitions)
    {
        var nodes = EndpointText.Parse(parse.GetValue(_nodes) ?? "", out var error) ?? throw new UsageException($"--nodes: {error}");
        if (Array.Find(nodes, node => !HostPort.TryParse(node, out _)) is { } path) throw new UsageException($"--nodes: '{path}' is not HOST:PORT");
        if (nodes.Length is < Limits.MinNodes or > Limits.MaxNodes)
            throw new UsageException($"--nodes: a cluster has {Limits.MinNodes} to {Limits.MaxNodes} nodes, not {nodes.Length}");
        var request = new BootstrapRequest
        {
            Step = parse.GetValue(_abort) ? BootstrapStep.Abort : BootstrapStep.Form,
            ClusterId = parse.GetValue(_clusterId) ?? (MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16)) | 1),
            Partitions = (uint)(partitions ?? BootstrapRequest.DefaultPartitions),
            Members = nodes,
        };
        try
        {
            var reply = await AskAsync(request, context);
            context.Print(Json(reply), Text(reply));
            return ExitCode.Done;
        }
        catch (KvException failure)
        {
            var resume = $"repeat the command with --cluster-id {ClusterIdText.Write(request.ClusterId)} to resume it";
            return context.Fail(failure.Outcome == Outcome.Unknown || failure.Code is KvError.ConnectionLost or KvError.DeadlineExceeded or KvError.Cancelled
                ? CtlError.Of(failure) with { Outcome = Outcome.Unknown, Advice = resume }
                : CtlError.Of(failure) with { Outcome = Outcome.NotApplied });
        }
    }

    private static async Task<BootstrapReply> AskAsync(BootstrapRequest request, CtlContext context)
    {
        var timeout = context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_defaultTimeout;
        var options = context.ClientOptions with { Endpoints = [request.Members[0]], Credentials = null, CoordinatorOnly = true };
        await using var client = await KvClient.ConnectAsync(options, context.Interrupted);
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            // The node waits some seconds before it says that the cluster is not formed yet.
            var reply = await client.BootstrapAsync(request, timeout, context.Interrupted);
            if (reply.IsFormed || request.Step == BootstrapStep.Abort) return reply;
            if (Stopwatch.GetElapsedTime(start) >= timeout)
                throw new KvException(KvError.DeadlineExceeded, reply.Obstacle.Length > 0 ? reply.Obstacle : "not all nodes have joined yet", Outcome.Unknown);
        }
    }

    private static DocumentWriter Json(BootstrapReply reply) => new DocumentWriter(InitDocument.Schema, ok: true)
        .Text("state", reply.IsFormed ? Committed : Aborted)
        .Text("cluster_id", ClusterIdText.Write(reply.ClusterId))
        .Number("partitions", reply.Partitions)
        .Number("size", reply.Members.Count)
        .Text("invitation", null)
        .List("nodes", reply.Members, (item, member) => item.Wide("id", member.Node).Text("name", member.Name).Text("address", member.Address))
        .Wide("operation", null);

    private static string Text(BootstrapReply reply) => reply.IsFormed
        ? $"Cluster {ClusterIdText.Write(reply.ClusterId)} is formed: {reply.Partitions} partitions on {reply.Members.Count} nodes.\n"
        : "The bootstrap is aborted.\n";

    private static bool TryParseId(string word, out UInt128? value)
    {
        value = word.Length == 32 && UInt128.TryParse(word, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) && id != 0 ? id : null;
        return value is not null;
    }
}
