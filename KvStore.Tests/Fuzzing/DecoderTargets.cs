using KvStore.Tests.Fuzzing.Targets;

namespace KvStore.Tests.Fuzzing;

/// <summary>All fuzz targets.</summary>
internal static class DecoderTargets
{
    public static IReadOnlyList<IDecoderTarget> All { get; } =
    [
        .. FrameTargets.All,
        .. MessageTargets.All,
        .. PeerTargets.All,
        .. SmallFileTargets.All,
        .. BlockTargets.All,
        .. TableTargets.All,
        .. StoreTargets.All,
        .. LogTargets.All,
        .. SnapshotTargets.All,
        .. SnapshotFileTargets.All,
        .. NodeTargets.All,
        .. DaemonTargets.All,
        .. EtcdTargets.All,
        .. HistoryTargets.All,
        .. ClientTargets.All,
        .. ConversionTargets.All,
    ];
}
