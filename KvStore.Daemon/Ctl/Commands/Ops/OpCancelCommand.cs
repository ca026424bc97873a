using System.CommandLine;
using KvStore.Daemon.Ctl.Commands.Cluster;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Ops;

/// <summary>`op cancel`: ends an operation before it has reached its aim.</summary>
internal sealed class OpCancelCommand : ChangeCommand
{
    private readonly Argument<ulong> _id = OpWaitCommand.Id();

    public OpCancelCommand() : base("cancel", "end an operation before it is done", "kvctl op cancel 12") => Arguments.Add(_id);

    protected override ChangeRequest RequestOf(ParseResult parse) => new ChangeRequest.Cancel(parse.GetValue(_id));
}
