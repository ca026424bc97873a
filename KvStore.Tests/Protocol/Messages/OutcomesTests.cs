using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>What several attempts of one request say together.</summary>
internal sealed class OutcomesTests
{
    [TestCase(Outcome.NotApplied, Outcome.NotApplied, false, Outcome.NotApplied)]
    [TestCase(Outcome.NotApplied, Outcome.Unknown, false, Outcome.Unknown)]
    [TestCase(Outcome.NotApplied, Outcome.None, false, Outcome.Unknown)]
    [TestCase(Outcome.Unknown, Outcome.NotApplied, false, Outcome.Unknown)]
    [TestCase(Outcome.Unknown, Outcome.NotApplied, true, Outcome.NotApplied)]
    [TestCase(Outcome.Unknown, Outcome.Unknown, true, Outcome.Unknown)]
    [TestCase(Outcome.None, Outcome.Unknown, false, Outcome.None)]
    public void Another_attempt_has_failed(Outcome earlier, Outcome told, bool isVerdict, Outcome known)
    {
        earlier.After(told, isVerdict).ShouldBe(known);
        earlier.After(told, isVerdict).After(told, isVerdict).ShouldBe(known, "learning of the same attempt twice changes nothing");
    }

    [Test]
    public void Before_the_first_attempt_a_request_has_no_effect() =>
        (Outcomes.AtFirst(hasEffect: true), Outcomes.AtFirst(hasEffect: false)).ShouldBe((Outcome.NotApplied, Outcome.None));
}
