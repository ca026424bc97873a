using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl.Commands;

/// <summary>A verb that gives the cluster an order. If nobody knows what became of it, repeating the command does no harm.</summary>
internal abstract class OrderCommand(string name, string description, string example) : CtlCommand(name, description, example)
{
    public sealed override CtlError ErrorOf(KvException failure) => CtlError.OfOrder(failure);
}
