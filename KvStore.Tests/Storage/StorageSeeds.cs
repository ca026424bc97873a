using NUnit.Framework;

namespace KvStore.Tests.Storage;

/// <summary>The seeds of the randomized storage tests. KVD_STORAGE_SEEDS sets another count, and KVD_STORAGE_SEED another first seed.</summary>
internal static class StorageSeeds
{
    public static ulong First => ulong.TryParse(Environment.GetEnvironmentVariable("KVD_STORAGE_SEED"), out var seed) ? seed : 1;

    /// <summary>The slow tier repeats the seeds of the short one, because each test also checks what its seeds cover together.</summary>
    public static TestCaseData[] Counts => int.TryParse(Environment.GetEnvironmentVariable("KVD_STORAGE_SEEDS"), out var count)
        ? [new(count)]
        : [new(100), new TestCaseData(1_000).SetCategory(SlowAttribute.Category)];
}
