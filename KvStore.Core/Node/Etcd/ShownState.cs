using KvStore.Core.Node.Etcd.StateMachine;

namespace KvStore.Core.Node.Etcd;

/// <summary>
/// The newest state of the primary that this node has passed on to a client. An etcd member never goes back behind
/// its own answers, so the replica here serves a serializable read only if it has reached that state. Any thread.
/// </summary>
internal sealed class ShownState
{
    private readonly Lock _gate = new();
    private long _revision;
    private long _compacted;

    /// <param name="compacted">The revision of a Compact call, or 0.</param>
    public void Raise(long revision, long compacted)
    {
        lock (_gate) (_revision, _compacted) = (Math.Max(_revision, revision), Math.Max(_compacted, compacted));
    }

    public bool IsReachedBy(EtcdHistoryView history) => history.Revision >= Volatile.Read(ref _revision)
        && Volatile.Read(ref _compacted) is var compacted && (compacted == 0 || history.Compacted >= compacted);
}
