using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Storage;
using Shouldly;

namespace KvStore.Tests.Simulation.KeyHistories;

/// <summary>Looks at the system records of key histories in one replica.</summary>
internal static class StoredHistories
{
    /// <summary>Checks that the heads list exactly the stored changes, and add up to the partition's size. Returns that size.</summary>
    public static long CheckSizes(PartitionStore store)
    {
        using var system = store.PinSystem();
        var (heads, stored) = (new List<KeyHistoryHead>(), new List<(string, int)>());
        byte[] cursor = [];
        do
        {
            cursor = HeadScan.Step(system, [], cursor, head =>
            {
                heads.Add(head);
                return true;
            });
        }
        while (cursor.Length > 0);
        for (var records = system.Scan("v"u8, "w"u8, includeOverlay: false); records.MoveNext();)
            if (!records.Info.IsTombstone) stored.Add((Convert.ToHexString(records.Key), KeyHistoryHead.BytesOf(records.Value)));

        heads.SelectMany(head => head.Items, (head, item) => (Convert.ToHexString(head.KeyOf(item.Slot)), item.Bytes))
            .OrderBy(item => item.Item1, StringComparer.Ordinal).ShouldBe(stored);
        KeyHistoryState.SizeIn(system).Bytes.ShouldBe(heads.Sum(head => head.Bytes));

        var large = heads.SelectMany(head => head.Items, (_, item) => item.Large).OfType<LargeValue>().ToList();
        LargeValue.AllIn(system).ShouldBe(large, ignoreOrder: true);
        KeyHistoryState.SizeIn(system).LargeBytes.ShouldBe(large.Sum(value => (long)value.Bytes));
        return KeyHistoryState.SizeIn(system).Bytes + KeyHistoryState.SizeIn(system).LargeBytes;
    }

    public static UInt128 DigestOf(PartitionStore store)
    {
        using var state = store.PinState();
        using var records = state.Open();
        var digest = new ReplicaDigest(state, store.GcHorizon);
        for (; !records.IsAtEnd; records.Next()) digest.Add(records);
        return digest.Value;
    }
}
