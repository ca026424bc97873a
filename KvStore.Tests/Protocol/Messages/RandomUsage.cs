using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>Random replies about sizes and activity.</summary>
internal static class RandomUsage
{
    public static SizesReply Sizes(Random random) => new(Key(random), Size(random), [Size(random), Size(random)], [Size(random)]);

    public static ActivityReply Activity(Random random) => new([Row(random)], [Row(random), Row(random)], [(ushort)random.Next(1, 9)]);

    public static ServiceReport Report(Random random) => new(
        new((ulong)random.NextInt64(), "host1", "shop.service", "shop", (ulong)random.NextInt64(), random.Next()),
        (ulong)random.Next(), random.Next(), (ServiceState)random.Next(6), random.Next(2) == 0, "exited with 1",
        [(new(Key(random), random.Next(2) == 0), new((ulong)random.NextInt64()))]);

    public static ServicesReply Services(Random random) =>
        new([ReceivedReport.Of("shop", Report(random), -random.Next())], [(3, (ReportCoverage)random.Next(5))], true);

    private static SizeRow Size(Random random) => new(Key(random), random.Next(), random.NextInt64(), random.NextInt64());

    private static ActivityRow Row(Random random) =>
        new(RandomHistories.Author(random), Key(random), random.Next(2) == 0, random.Next(), random.Next(), random.Next());

    private static byte[] Key(Random random) => random.GetItems<byte>("abc/"u8, random.Next(9));
}
