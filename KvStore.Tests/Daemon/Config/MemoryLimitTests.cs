using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

/// <summary>The default budgets follow the memory of the host.</summary>
internal sealed class MemoryLimitTests
{
    [TestCase(1_900, "64MiB 128MiB 128MiB")]
    [TestCase(1_024, "32MiB 64MiB 64MiB")]
    [TestCase(512, "16MiB 32MiB 32MiB")]
    public void Defaults_shrink(long mib, string budgets) => BudgetsOf(mib, []).ShouldBe(budgets);

    [Test]
    public void Settings_stay_as_written_and_valid() =>
        BudgetsOf(512, new() { ["KVD_STORAGE__MEMTABLE"] = "64MiB", ["KVD_LIMITS__UNCOMMITTED_PER_PARTITION"] = "100MiB" })
            .ShouldBe("64MiB 32MiB 128MiB");

    private static string BudgetsOf(long mib, Dictionary<string, string> variables)
    {
        var reader = ConfigReader.Read(
            new ConfigSources { DefaultFile = "/nonexistent", Environment = variables, MemoryDivisor = MemoryLimit.DivisorFor(mib << 20) });
        return $"{reader[Settings.MemTable].Text} {reader[Settings.BlockCache].Text} {reader[Settings.Uncommitted].Text}";
    }
}
