using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Wire;

internal sealed class TraceContextTests
{
    [TestCase("00", "", true)]
    [TestCase("01", "", true)]
    [TestCase("01", "-more-fields", true)]
    [TestCase("01", "0", false)]
    [TestCase("00", "-more", false)]
    [TestCase("ff", "-more", false)]
    public void Only_a_later_version_may_have_further_fields(string version, string rest, bool isValid) =>
        TraceContext.Parse($"{version}-{7:x32}-{9:x16}-01{rest}").ShouldBe(isValid ? new(7, 9, 1) : default);
}
