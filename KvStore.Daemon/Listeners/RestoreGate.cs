using KvStore.Core.Node.Requests;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// Keeps all callers but the restore itself from the data of a cluster whose restore has not finished. They would take
/// a part for the whole, and their writes would displace records of the snapshot. It guards against mistakes only.
/// </summary>
internal static class RestoreGate
{
    private static readonly RequestFault s_fault = new(
        KvError.Unavailable,
        "a restore has not finished, so the cluster has only a part of its data. If it was interrupted, repeat it with "
        + "--merge --tokens, and with the kvctl of this release");

    public static bool Admits(Hello hello) => hello.Name == Hello.RestoreName;

    /// <summary>Returns null if the request may pass. Snapshots pass, and so does what only shows progress.</summary>
    public static RequestFault? FaultOf(Topology? topology, in RequestFrame request)
    {
        if (topology is not { Restore.IsRunning: true } || request.Context.IsRestore) return null;
        try
        {
            return UsesData(request) ? s_fault : null;
        }
        catch (WireException)
        {
            return s_fault;
        }
    }

    private static bool UsesData(in RequestFrame request) => request.Type switch
    {
        FrameType.Write => !OnlyKeepsLease(request.Body),
        FrameType.KeyHistory => KeyHistoryRequest.Decode(request.Body).Scope != HistoryScope.Policies,
        var type => type is FrameType.Get or FrameType.Scan or FrameType.Changes or FrameType.History
            or FrameType.EtcdRead or FrameType.EtcdWrite,
    };

    /// <summary>A service that took its lock before the restore began keeps it, and can release it.</summary>
    private static bool OnlyKeepsLease(ReadOnlySpan<byte> body)
    {
        var hasLease = false;
        foreach (var operation in WriteRequestView.Decode(body))
        {
            if (operation.Kind is WriteKind.Renew or WriteKind.Revoke) hasLease = true;
            else if (operation.Kind != WriteKind.Check) return false;
        }

        return hasLease;
    }
}
