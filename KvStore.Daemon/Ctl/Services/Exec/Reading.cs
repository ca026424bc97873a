using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Services.Exec;

/// <summary>What a scan or the watches have found under each prefix.</summary>
/// <param name="ClusterId">0 if it is not known.</param>
internal sealed record Reading(ScanRecord[][] Records, bool IsStale, UInt128 ClusterId)
{
    public bool IsWatched { get; init; }

    /// <summary>
    /// One for each prefix. It covers all records, not only the variables. Null if unknown.
    /// </summary>
    public RecordDigest[]? Digests { get; init; }
}
