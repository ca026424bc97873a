using KvStore.Core.Node.Runtime;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class SlowSyncsTests
{
    [TestCase(0.1, 15, 4, 3, false)]
    [TestCase(0.1, 30, 4, 3, true)]
    [TestCase(8, 30, 4, 3, false)]
    [TestCase(8, 80, 4, 3, true)]
    [TestCase(30, 30, 4, 3, false)]
    [TestCase(0.1, 30, 4, 60, false, Description = "The disk has become slower for good.")]
    [TestCase(2, 50, 1024, 600, true, Description = "Saturation never becomes usual.")]
    public void Syncs_are_compared_with_the_usual_time(double usualMs, double ms, int kiB, int seconds, bool areSlow)
    {
        var syncs = new SlowSyncs();
        var nowNs = 0L;
        Run(usualMs, 4096, 3);
        Run(ms, kiB << 10, seconds);
        syncs.AreCommon(nowNs).ShouldBe(areSlow);

        void Run(double eachMs, int bytes, int forSeconds)
        {
            var eachNs = (long)(eachMs * 1e6);
            for (var i = 0; i < forSeconds * 1000 / eachMs; i++) syncs.Add(eachNs, bytes, nowNs += eachNs);
        }
    }
}
