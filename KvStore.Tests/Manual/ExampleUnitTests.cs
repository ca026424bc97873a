using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

internal sealed class ExampleUnitTests
{
    /// <summary>On a host without kvd.service, nothing else keeps the network up until kvctl has released its lease.</summary>
    [TestCase("configure-a-service.md", "shop")]
    [TestCase("register-services.md", "web")]
    [TestCase("register-services.md", "upstreams")]
    [TestCase("run-a-job-once.md", "backup")]
    [TestCase("run-one-copy.md", "billing")]
    public void A_unit_stops_before_the_network_and_logs_under_its_own_name(string page, string name)
    {
        var unit = new HowTo(page)[$"{name}.service"];
        unit.ShouldContain("\nAfter=network.target kvd.service");
        unit.ShouldContain($"\nSyslogIdentifier={name}\n");
    }
}
