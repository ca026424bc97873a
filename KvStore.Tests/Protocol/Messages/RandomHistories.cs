using KvStore.Protocol.Messages;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>Random messages about key histories.</summary>
internal static class RandomHistories
{
    public static Author Author(Random random) => new((AuthorKind)random.Next(5), new string('n', random.Next(9)), "10.0.0.7");

    public static HistoryPolicies Policies(Random random) =>
        new([.. Enumerable.Range(0, random.Next(3)).Select(_ => Policy(random))])
        {
            Version = (ulong)random.Next(),
        };

    public static KeyHistoryRequest Request(Random random) => new((HistoryScope)random.Next(4), Bytes(random))
    {
        Partition = (ushort)random.Next(),
        OmitsValues = random.Next(2) == 0,
        IncludesManual = random.Next(2) == 0,
        IncludesInherited = random.Next(2) == 0,
        SinceMs = random.NextInt64(),
        Cursor = Bytes(random),
    };

    public static KeyHistoryReply Reply(Random random) => new(Policies(random), (ulong)random.Next(), Bytes(random),
        [.. Enumerable.Range(0, random.Next(3)).Select(_ => new KeyHistory(Bytes(random), random.Next(), [Change(random), Change(random)]))])
    {
        ClockMs = random.Next(),
        Room = new HistoryRoom(random.Next(), random.Next()),
    };

    private static HistoryPolicy Policy(Random random) => new(Bytes(random), 20, 9_000)
    {
        SinceIndex = 5,
        CompleteMs = random.Next(),
        Lineage = random.Next(2) == 0 ? new PolicyLineage(3, [new DisabledPrefix(Bytes(random), random.Next())]) : null,
    };

    private static WriteOrigin Manual(Random random) =>
        WriteOrigin.Manual("note") with { Stamp = random.Next(2) == 0 ? new ChangeStamp("3f9c21d07ab4", 12) : null };

    private static RecordedChange Change(Random random) => new()
    {
        Kind = (RecordedChangeKind)random.Next(4),
        TimeMs = random.NextInt64(),
        Revision = new WireRevision(1, (ulong)random.Next(), 3, 4),
        By = Author(random) with { WriteOrigin = random.Next(2) == 0 ? Manual(random) : WriteOrigin.Program },
        Found = true,
        Value = random.Next(2) == 0 ? "value"u8.ToArray() : default(ReadOnlyMemory<byte>?),
        ValueBytes = 5,
        LogMs = random.Next(),
        MergedMs = random.Next(),
        Doubt = random.Next(2) == 0 ? (0, 7) : null,
        ExpiresAtMs = random.Next(2) == 0 ? 9UL : null,
    };

    private static byte[] Bytes(Random random) => random.GetItems<byte>("abc/"u8, random.Next(1, 9));
}
