using System.CommandLine;
using KvStore.Daemon.Ctl.Framework.Arguments;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>`op wait`: waits until an operation has ended.</summary>
internal sealed class OpWaitCommand : CtlCommand
{
    private readonly Argument<ulong> _id = Id();

    public OpWaitCommand() : base("wait", "wait until an operation finishes", "kvctl op wait 12") => Arguments.Add(_id);

    /// <summary>The argument of all commands about one operation.</summary>
    public static Argument<ulong> Id() => Symbols.Operand<ulong>("ID", "operation ID, from 'kvctl op list'", "an operation ID", ulong.TryParse);

    public override Task<int> RunAsync(ParseResult parse, CtlContext context) => OperationWait.RunAsync(context.ToTheEnd(), parse.GetValue(_id), []);
}
