using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Gc;

/// <summary>
/// Decides how much of the WAL a node keeps for followers, up to the setting. More than the size of its data is of no use,
/// because a snapshot is cheaper then. But a restart must need no snapshot, so the newest writes always stay.
/// </summary>
internal sealed class WalBudget(NodeContext context, WriteAheadLog wal)
{
    private const int RecentSeconds = 60;

    /// <summary>The bytes that the WAL had written at each of the last seconds. The log of the previous run counts as just written.</summary>
    private readonly Queue<long> _written = new([-wal.SizeBytes]);

    public void Register(NodeServices services) => services.Every(NodeServices.SecondNs, Tick);

    private void Tick()
    {
        var (storage, written) = (context.Storage(), wal.Statistics.BytesWritten);
        _written.Enqueue(written);
        var recent = written - (_written.Count > RecentSeconds ? _written.Dequeue() : _written.Peek());

        // Log that only followers may need must not be what fills the disk.
        var maxBytes = (wal.SizeBytes / 2) + (storage.SpareBytes / 2);

        // Large batches may leave half of a segment unused.
        wal.LimitRetention(maxBytes, usefulBytes: Math.Max(2 * recent, storage.ReadStatistics().DataBytes));
    }
}
