using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.KeyHistories.Replicas;

/// <summary>Divides a node's limit among the three parts of its key histories.</summary>
/// <remarks>
/// The histories that an operator has enabled come first, then the manual ones, and then the large values of both.
/// The last two have a floor, or a busy prefix would leave no room to undo a mistake.
/// </remarks>
/// <param name="led">The partitions that the node leads.</param>
internal sealed class KeyHistoryBudget(long limit, IReadOnlyList<SystemUsage> led)
{
    private readonly long _ordinary = led.Sum(usage => usage.OrdinaryHistoryBytes);
    private readonly long _manual = led.Sum(usage => usage.ManualHistoryBytes);
    private readonly long _large = led.Sum(usage => usage.LargeValueBytes);

    public long OrdinaryRoom => limit - Math.Min(_manual, ManualFloor) - Math.Min(_large, LargeFloor);

    public long ManualRoom => Math.Max(ManualFloor, limit - _ordinary - Math.Min(_large, LargeFloor));

    public long LargeRoom => Math.Max(LargeFloor, limit - _ordinary - _manual);

    private long ManualFloor => limit / 16;

    private long LargeFloor => limit / 4;

    /// <summary>Returns the size to which a trim shrinks a part that has outgrown its room.</summary>
    public static long TrimmedSizeOf(long room) => room - (room / 8);

    /// <summary>Returns the room of a kind of history, and how much of it one partition gets if it grows.</summary>
    public (long Node, long Partition) RoomsOf(SystemUsage? partition, bool isManual)
    {
        var room = isManual ? ManualRoom : OrdinaryRoom;
        var others = led.Where(usage => usage != partition)
            .Select(usage => isManual ? usage.ManualHistoryBytes : usage.OrdinaryHistoryBytes);
        return (room, HistorySpace.ShareOf(others.Append(long.MaxValue), room));
    }

    /// <summary>Returns the time up to which replaced large values must go, or 0. The node's oldest go first.</summary>
    public long LargeCutoffMs()
    {
        if (_large <= LargeRoom) return 0;
        var kept = 0L;
        return led.SelectMany(usage => usage.LargeValues).OrderByDescending(value => value.ReplacedMs)
            .FirstOrDefault(value => (kept += value.Bytes) > TrimmedSizeOf(LargeRoom)).ReplacedMs;
    }
}
