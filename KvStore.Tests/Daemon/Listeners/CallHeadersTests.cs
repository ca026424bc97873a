using CsCheck;
using KvStore.Daemon.Listeners.Http;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class CallHeadersTests
{
    /// <summary>The name grpc-timeout, as Go's client sends it.</summary>
    private const string Timeout = "00899acac8b24d494f6a7f";

    [TestCase($"83{Timeout}02316d04022f61", $"83{Timeout}0332356d04022f61", true, Description = "another timeout")]
    [TestCase($"83{Timeout}02316d04022f61", $"83{Timeout}02316d04022f62", false, Description = "another path")]
    [TestCase($"100174016183{Timeout}02316d", $"100174016283{Timeout}02316d", false, Description = "another token")]
    [TestCase("830001780161", "830001780162", false, Description = "no timeout")]
    [TestCase($"0001780d{Timeout}0131", $"0001780d{Timeout}0132", false, Description = "a timeout in a value")]
    public void Only_the_timeout_may_differ(string first, string second, bool isMatch) =>
        Of(first)!.Value.Matches(Of(second)!.Value).ShouldBe(isMatch);

    [TestCase("83be", Description = "an entry of the dynamic table")]
    [TestCase("0f2f0161", Description = "a name from the dynamic table")]
    [TestCase("4001780179", Description = "a new entry")]
    [TestCase("2083", Description = "a new size")]
    [TestCase("80", Description = "the index 0")]
    [TestCase("04", Description = "no value")]
    [TestCase("04022f", Description = "a short value")]
    [TestCase("047f80", Description = "a short length")]
    [TestCase("047fffffffff7f", Description = "a huge length")]
    public void A_block_that_Kestrel_must_see_has_no_match(string block) => Of(block).ShouldBeNull();

    [Test]
    public void The_last_static_name_and_a_long_value_are_read() =>
        Of($"0f2e7f8101{new string('6', 2 * 256)}").ShouldNotBeNull();

    [Test]
    public void No_block_causes_an_exception() => Gen.OneOf(Gen.Byte, Gen.Byte[0, 3]).Array[0, 12]
        .Sample(block => CallHeaders.Of(block) is not { } headers || headers.Matches(headers), iter: 20_000);

    private static CallHeaders? Of(string hex) => CallHeaders.Of(Convert.FromHexString(hex));
}
