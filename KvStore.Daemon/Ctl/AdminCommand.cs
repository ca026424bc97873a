using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;

namespace KvStore.Daemon.Ctl;

/// <summary>A command that changes the state of the cluster. It is idempotent, so the operator can repeat it after an unknown outcome.</summary>
internal abstract class AdminCommand(string name, string description, string example) : CtlCommand(name, description, example)
{
    public sealed override RequestError ErrorOf(KvException failure) => CtlError.OfOrder(failure);
}
