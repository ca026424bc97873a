using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Data.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data;

/// <summary>Continues the revisions of an etcd whose keys are imported into {etcd}.</summary>
/// <remarks>
/// The revision rises before each batch, because a header may follow its records, and an import may stop anywhere.
/// If it cannot rise before the first write, the import is refused.
/// </remarks>
internal sealed class EtcdMove(KvClient client, EtcdExport export, byte[] prefix, WriteMode mode, CtlContext context)
{
    /// <summary>
    /// A client that has seen revision R resumes at R + 1. That must be compacted, because no event tells it that the
    /// keys with a lease are gone.
    /// </summary>
    private const int ResumeMargin = 2;

    /// <summary>A restore continues above so many revisions, unless its clock is wrong.</summary>
    private const long OrdinaryRevisions = 1_000_000_000_000;

    private long _raised;
    private bool _cannotRaise;
    private bool _lacksMajority;

    /// <summary>If so, it does not look for surplus keys.</summary>
    public bool IsQuiet { get; init; }

    /// <summary>The end of each lease may take another revision in etcd, after the export.</summary>
    private long FinalRevision => export.Revision + export.LeasedKeys + ResumeMargin;

    /// <summary>Returns the operation that writes the record that was read last.</summary>
    public async ValueTask<WriteOperation> OperationOfAsync(WriteOperation put)
    {
        if (_raised == 0) await RaiseAsync();
        var keepsOrigin = export.Revision > 0 && !_lacksMajority;
        return keepsOrigin ? EtcdImportOperations.WithOrigin(put, export.LastOrigin) : put;
    }

    /// <summary>Raises the revision above all that were read so far.</summary>
    public Task RaiseAsync() => RaiseAsync(export.Revision + ResumeMargin);

    /// <summary>Ends the move after the last write, and adds what it has done to the result.</summary>
    public async Task<ImportDocument> FinishAsync(ImportDocument result, bool hasUnreadLines)
    {
        if (!export.IsPresent) return result;
        await RaiseAsync(FinalRevision);
        if (result.Kept > 0) context.Say("kvctl: the existing keys that were skipped keep their own revisions");
        var isRaised = _raised > 0 && !_cannotRaise && export is { HasHeaderRevision: true, HasInvalidNumber: false };
        return result with { EtcdRevision = isRaised ? _raised : null, Surplus = await ReportAsync(hasUnreadLines) };
    }

    /// <summary>Says what an import of the input would do, and writes nothing.</summary>
    public async Task PlanAsync()
    {
        if (!export.IsPresent) return;
        await RaiseAsync(FinalRevision, isPlan: true);
        if (MayRaise())
            context.Say($"kvctl: the import would compact the etcd history, and ask for a revision of at least {FinalRevision}");
        await ReportAsync(hasUnreadLines: false);
    }

    private bool MayRaise() => export.Revision != 0 && !_cannotRaise;

    private async Task RaiseAsync(long revision, bool isPlan = false)
    {
        if (revision <= _raised || !MayRaise()) return;
        using var batch = new WriteBatch();
        batch.Add(EtcdImportOperations.RaiseTo(revision));

        // A fast import must not wait for a majority that was missing from its start.
        var isOptional = mode == WriteMode.Fast && _raised == 0;
        try
        {
            await (isOptional ? SendAsync() : context.Retry.RunAsync(_ => SendAsync(), context.Interrupted));
            _raised = revision;
        }
        catch (KvException failure) when (_raised == 0 && failure.Code == KvError.Unauthorized)
        {
            GiveUp("the token may not write all of {etcd}", "Import with 'sudo kvctl' on the host of a node");
        }
        catch (KvException failure) when (_raised == 0 && failure.Code == KvError.NotFound)
        {
            GiveUp("no etcd listener has started", "Set etcd.listen on a node and restart it");
        }
        catch (KvException failure) when (isOptional && failure.Code != KvError.Cancelled)
        {
            _lacksMajority = true;
            GiveUp($"a strong write has failed: {failure.Message}", "Import with --strong");
        }

        async Task<WriteResult?> SendAsync()
        {
            // This fails if the history is off. A raise would turn it on, and so forbid times to live under {etcd}.
            if (_raised == 0) await client.HistoryAsync(new HistoryRequest(EtcdKeys.All, 0), context.Interrupted);
            return isPlan ? null : await client.BatchAsync(batch, WriteMode.Strong, context.Interrupted);
        }
    }

    private void GiveUp(string cause, string remedy)
    {
        Doubt.Refuse(EtcdExport.FallingRevisions(cause, remedy), context);
        _cannotRaise = true;
    }

    /// <summary>Names what needs care later, and the surplus keys. Returns their number if it is known.</summary>
    private async Task<long?> ReportAsync(bool hasUnreadLines)
    {
        var restored = new RestoreState(BulkWriter.NowMs(client), IsFinished: true).FirstEtcdRevision;
        if (export.Revision > Math.Max(restored, OrdinaryRevisions))
        {
            context.Say($"kvctl: a restore into a new cluster would continue at revision {restored}, below the "
                + "input's. After a restore, raise it by importing {\"header\":{\"revision\":NUMBER}}");
        }

        foreach (var key in export.Oversized)
        {
            context.Say("kvctl: etcd's clients cannot write this value again, because the listener refuses writes "
                + $"above {Limits.EtcdRequestBytes} bytes: {KeyEncoding.ForShell(key.ToArray())}");
        }

        if (IsQuiet) return null;
        var obstacle = _lacksMajority ? "that needs a majority"
            : hasUnreadLines ? "--offset has skipped lines: --plan names them"
            : null;
        if (obstacle is null) return await new SurplusKeys(client, export, context).ReportAsync(prefix);
        context.Say($"kvctl: cannot look for surplus keys, because {obstacle}");
        return null;
    }
}
