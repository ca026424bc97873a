using KvStore.Protocol.Hosting;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Hosting;

internal sealed class CacheEntryTests
{
    [Test]
    public void The_format_is_fixed_and_other_records_are_no_entries()
    {
        var encoded = new CacheEntry(2, 3, "v"u8.ToArray()).Encode();
        Convert.ToHexString(encoded).ShouldBe("FE01" + "0200000000000000" + "0300000000000000" + "76");
        CacheEntry.Decode(encoded)!.Value.Encode().ShouldBe(encoded);
        CacheEntry.Decode(encoded.AsMemory(0, 17)).ShouldBeNull();
        CacheEntry.Decode("a text that is longer than a header"u8.ToArray()).ShouldBeNull();
    }

    [TestCase(0UL, ulong.MaxValue, 10_500UL, null)]
    [TestCase(1_000UL, ulong.MaxValue, 11_000UL, null)]
    [TestCase(1_000UL, ulong.MaxValue, 10_999UL, 11_100UL)]
    [TestCase(60_000UL, ulong.MaxValue, 10_999UL, 71_000UL)]
    [TestCase(1_000UL, 10_700UL, 10_500UL, 10_700UL)]
    [TestCase(1_000UL, 10_700UL, 10_700UL, null)]
    public void An_access_at_ten_seconds_moves_the_expiry_only_if_needed(ulong slidingMs, ulong latestMs, ulong expiresAtMs, ulong? expected) =>
        new CacheEntry(slidingMs, latestMs, default).ExpiryAfterAccess(10_000, expiresAtMs).ShouldBe(expected);
}
