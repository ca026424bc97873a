namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Counts a node's completed leader transfers. It logs them together, because thousands can end at once. Any thread.
/// </summary>
internal sealed class TransferTally
{
    private readonly Lock _gate = new();
    private readonly long[] _totals = new long[TransferReasons.All.Count];
    private List<(string To, TransferReason Reason)> _unlogged = [];

    public long TotalOf(TransferReason reason) => Volatile.Read(ref _totals[(int)reason]);

    /// <param name="to">The name of the new leader's node.</param>
    public void Add(string to, TransferReason reason)
    {
        Interlocked.Increment(ref _totals[(int)reason]);
        lock (_gate) _unlogged.Add((to, reason));
    }

    /// <summary>Logs the transfers since the last call, in one line for each target and reason.</summary>
    public void LogTo(INodeLog log)
    {
        List<(string To, TransferReason Reason)> transfers;
        lock (_gate) (transfers, _unlogged) = (_unlogged, []);
        foreach (var ((to, reason), count) in transfers.CountBy(transfer => transfer))
        {
            var primaries = count == 1 ? "primary" : "primaries";
            log.Info($"transferred {count} {primaries} to {to}: {reason.Label().Replace('_', ' ')}");
        }
    }
}
