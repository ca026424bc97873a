using KvStore.Daemon.Ctl.Data.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>`conflicts show`: one conflict with both values.</summary>
internal sealed class ConflictsShowCommand() : ConflictCommand("show", "show the discarded and the current value", "kvctl conflicts show 17.318.0")
{
    protected override Task<int> RunAsync(KvClient client, KeptConflict kept, ReadResult now, NodeNames names, CtlContext context)
    {
        context.Print(ConflictDocument.Json(kept, names, now), ConflictDocument.Text(kept, names, now));
        return Task.FromResult(ExitCode.Done);
    }
}
