using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Input;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster join`: the node on this host joins a cluster.</summary>
internal sealed class ClusterJoinCommand : CtlCommand
{
    private const int MaxInvitationBytes = 1000;

    private readonly Argument<string?> _invitation = Parameters.OptionalOperand(
        "INVITATION",
        "the join token from 'cluster init' or 'cluster invite'; if omitted, it is read from standard input, which hides it from other users of this host");

    private readonly Option<string?> _address = MembershipCall.AddressOption();

    private readonly Option<bool> _detach = Parameters.Flag("--detach", "return without waiting for data to be rebalanced to this node");

    public ClusterJoinCommand() : base("join", "join the local node to a cluster", "sudo kvctl cluster join")
    {
        Arguments.Add(_invitation);
        Options.Add(_address);
        Options.Add(_detach);
    }

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new JoinRequest { Invitation = parse.GetValue(_invitation) ?? await ReadAsync(context), Address = parse.GetValue(_address) ?? "" };
        return await MembershipCall.RunAsync(
            context, client => client.Admin.JoinAsync(request, cancellation: context.Interrupted), awaitsData: !parse.GetValue(_detach));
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
            ? throw new UsageException("no invitation given: pass it as an argument or on standard input")
            : line[..Math.Min(line.Length, MaxInvitationBytes)];
    }
}
