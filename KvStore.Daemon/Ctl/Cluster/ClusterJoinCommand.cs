using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster join`: the node on this host joins a cluster.</summary>
internal sealed class ClusterJoinCommand : CtlCommand
{
    private const int MaxInvitationBytes = 1000;

    private readonly Argument<string?> _invitation = Symbols.OptionalOperand(
        "INVITATION",
        "the join token of an open cluster; that of a secured cluster is a secret, and must come from standard input");

    private readonly Option<string?> _address = MembershipCall.AddressOption();

    private readonly Option<bool> _detach = Symbols.Flag("--detach", "return without waiting for data to be rebalanced to this node");

    public ClusterJoinCommand() : base("join", "join the local node to a cluster", "sudo kvctl cluster join")
    {
        Arguments.Add(_invitation);
        AddOptions(_address, _detach);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        // That of a secured cluster has a key between its address and its proof.
        if (parse.GetValue(_invitation)?.Split('/') is [_, _, _, ..])
        {
            throw new UsageException(
                "the invitation is a secret, and every user of this host can read arguments. Run 'sudo kvctl cluster "
                + "join' without it and paste it, or pass it on standard input");
        }

        var request = new JoinRequest { Invitation = parse.GetValue(_invitation) ?? await ReadAsync(context), Address = parse.GetValue(_address) ?? "" };
        InitReply? joined = null;
        var status = await MembershipCall.RunAsync(
            context, async client => joined = await client.Admin.JoinAsync(request, cancellation: context.Interrupted),
            awaitsData: !parse.GetValue(_detach));
        if (status == ExitCode.Done && !context.Settings.Json && joined is { IsMember: true })
            await AdviseAsync(context, joined);
        return status;
    }

    /// <summary>Prints what to do next. The join has succeeded, so an error here changes nothing.</summary>
    private static async Task AdviseAsync(CtlContext context, InitReply joined)
    {
        // A member that is replaced at its own address is removed at once.
        var replaced = joined.Operation is { Kind: OperationKind.Replace } replace ? replace.Node : -1;
        if (joined.Nodes.Any(node => node.Node == replaced))
            context.Print(HumanText.Wrap($"Clients must learn the new address. {ClusterChangeDocument.UpdateAddresses}"));
        try
        {
            await using var client = await context.ConnectAsync(context.ClientOptions with { CoordinatorOnly = true });
            var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
            var regrouping = await LayoutDiagnosis.AskRegroupingAsync(client, topology, context.Interrupted);
            foreach (var finding in LayoutDiagnosis.OfZones(topology).Append(regrouping).OfType<DoctorFinding>())
                context.Print(HumanText.Wrap($"{finding.What}. {finding.Advice}"));
        }
        catch (KvException)
        {
            // 'kvctl doctor' says the same.
        }
    }

    private static async Task<string> ReadAsync(CtlContext context)
    {
        if (context.Streams.InIsTerminal) context.Say("Paste the invitation from 'kvctl cluster init' or 'kvctl cluster invite':");
        using var input = new ShortInput(context, "an invitation from 'kvctl cluster invite'");
        var line = await input.NextLineAsync();

        // A pipe may deliver the whole output of 'cluster invite', so this skips to the line with the invitation.
        while (!context.Streams.InIsTerminal && line?.Contains(JoinRequest.InvitationScheme, StringComparison.Ordinal) == false
            && await input.NextLineAsync() is { } next) line = next;
        return string.IsNullOrWhiteSpace(line)
            ? throw new UsageException("no invitation given: paste it, or pass it on standard input")
            : line[..Math.Min(line.Length, MaxInvitationBytes)];
    }
}
