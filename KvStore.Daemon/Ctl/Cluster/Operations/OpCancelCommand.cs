using System.CommandLine;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>`op cancel`: cancels a running operation.</summary>
internal sealed class OpCancelCommand : ChangeCommand
{
    private readonly Argument<ulong> _id = OpWaitCommand.Id();

    public OpCancelCommand() : base("cancel", "cancel a running operation", "kvctl op cancel 12") => Arguments.Add(_id);

    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Cancel(parse.GetValue(_id));
}
