using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Cluster.Operations;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>A command that changes the cluster. It prints the effect of the change, and waits until the data has moved.</summary>
internal abstract class ChangeCommand : CtlCommand
{
    private readonly Option<bool> _plan = PlanOption();
    private readonly Option<bool> _detach = Symbols.Flag("--detach", "return at once, without waiting for the operation to finish");

    protected ChangeCommand(string name, string description, string example) : base(name, description, example)
    {
        AddOptions(_plan, _detach);
        Exclusive(_plan, _detach);
    }

    public sealed override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = RequestOf(parse);
        if (parse.GetValue(_plan)) return await PlanAsync(context, request);
        context = context.ToTheEnd();
        try
        {
            var (reply, members) = await AskAsync(context, request);
            if (parse.GetValue(_detach) || reply.Operation is not { IsOpen: true } operation) return ExitCode.Done;
            context.Flush();
            return await OperationWait.FollowAsync(context, operation.Id, members);
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.OfOrder(e));
        }
    }

    public static Option<bool> PlanOption() => Symbols.Flag("--plan", "dry run: show how much data would move, and change nothing");

    /// <summary>Prints the effect of a change without making it.</summary>
    public static async Task<int> PlanAsync(CtlContext context, ChangeRequest request)
    {
        try
        {
            await AskAsync(context, request with { IsPlan = true });
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.OfOrder(e, isPlan: true));
        }
    }

    /// <exception cref="UsageException">The arguments do not go together.</exception>
    protected abstract ChangeRequest RequestOf(ParseResult parse);

    /// <summary>A misspelt zone counts as a site of its own, so one real site could get all three replicas.</summary>
    private static Doubt? DoubtOf(ChangeRequest request, TopologyReply topology) =>
        request is ChangeRequest.Rearrange change && ZoneNames.NewTwins(topology, change.Zones) is { } twins
            ? new Doubt(char.ToLowerInvariant(twins[0]) + twins[1..], "Spell them alike", "keep them apart")
            : null;

    /// <summary>Sends the request and prints the reply.</summary>
    private static async Task<(ChangeReply Reply, string[] Members)> AskAsync(CtlContext context, ChangeRequest request)
    {
        await using var client = await context.ConnectAsync();
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        context.Names = new NodeNames(topology);
        Doubt.Refuse(DoubtOf(request, topology), context);
        var reply = await client.Admin.ChangeAsync(request, cancellation: context.Interrupted);
        context.Print(ClusterChangeDocument.Json(reply, request.IsPlan), ClusterChangeDocument.Text(reply, request.IsPlan));
        return (reply, [.. topology.Members.Select(member => member.Address)]);
    }
}
