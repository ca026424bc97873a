using System.Text;
using System.Text.Json;
using KvStore.Daemon.Reporting;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Reporting;

/// <summary>Documents write a long value in segments, whose ends may split a character or a group of base64.</summary>
[TestFixture]
internal sealed class LargeValueTests
{
    [TestCase("a")]
    [TestCase("日\"\n")]
    [TestCase("\U0001F600\0ä")]
    [TestCase(null)]
    public void A_value_arrives_whole_and_takes_little_more_memory_than_its_JSON(string? unit)
    {
        var value = unit is null ? [.. Enumerable.Range(0, 1_000_001).Select(i => (byte)i)]
            : Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat(unit, 1 << 20)));
        var before = GC.GetAllocatedBytesForCurrentThread();
        using var document = new DocumentWriter("kvd.test/1", ok: true).Bytes("value", value);
        var json = document.Finish();
        (GC.GetAllocatedBytesForCurrentThread() - before).ShouldBeLessThan(json.Length + (1 << 19));
        DocumentWriter.EstimateSize(value).ShouldBeInRange(json.Length - 100, json.Length);
        var written = JsonElement.Parse(json.Span).GetProperty("value");
        var read = unit is null ? written.GetProperty("base64").GetBytesFromBase64() : Encoding.UTF8.GetBytes(written.GetProperty("utf8").GetString()!);
        read.AsSpan().SequenceEqual(value).ShouldBeTrue();
    }
}
