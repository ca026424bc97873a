using KvStore.Core.Node.Runtime;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Gc;

/// <summary>Flushes once after a long replay. Otherwise each further crash would have an even longer one.</summary>
internal static class FlushAfterReplay
{
    public const int MinRecords = 10_000;

    /// <summary>By then, the replicas have learned which entries are committed, and have applied them.</summary>
    private const long DelayNs = 15 * NodeServices.SecondNs;

    public static void Register(NodeServices services, StorageEngine storage, long replayedRecords)
    {
        var isDue = replayedRecords >= MinRecords;
        services.Every(DelayNs, Flush, DelayNs, onlyIf: () => isDue);

        void Flush()
        {
            isDue = false;
            storage.RequestFlush();
        }
    }
}
