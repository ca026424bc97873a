using System.Net;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Listeners.Http;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class HostCheckTests
{
    private static readonly IPAddress s_outer = IPAddress.Parse("192.0.2.1");

    private static readonly HostCheck s_check = new(() => ["kv1.example.org"], () => Task.FromResult<string[]>(["host1.example.net"]));

    [TestCase("", true)]
    [TestCase("localhost:17401", true)]
    [TestCase("10.0.0.1:7401", true)]
    [TestCase("[::1]:7401", true)]
    [TestCase("[::ffff:10.0.0.1]", true)]
    [TestCase("host1", true)]
    [TestCase("KV1.example.org.:7401", true)]
    [TestCase("host1.example.net:7401", true)]
    [TestCase("host.docker.internal:7401", true)]
    [TestCase("kvd-0.kvd.default.svc.cluster.local", true)]
    [TestCase("other.example", false)]
    [TestCase("localhost.other.example", false)]
    [TestCase("127.0.0.1.other.example:7401", false)]
    [TestCase("host1.other.example", false)]
    public async Task The_page_answers_under_addresses_and_the_names_of_this_host(string authority, bool isAllowed)
    {
        (await s_check.AllowsAsync(StatusPage.DataPath, authority, IPAddress.Loopback)).ShouldBe(isAllowed);
        (await s_check.AllowsAsync(StatusPage.DataPath, authority, s_outer)).ShouldBe(isAllowed);
    }

    [TestCase("/livez", true)]
    [TestCase("/readyz", true)]
    [TestCase("/metrics", false)]
    [TestCase("/clusterz", false)]
    public async Task Monitoring_from_other_hosts_may_use_any_name(string path, bool alsoThroughTunnel)
    {
        (await s_check.AllowsAsync(path, "alias.example", s_outer)).ShouldBeTrue();
        (await s_check.AllowsAsync(path, "alias.example", IPAddress.Loopback)).ShouldBe(alsoThroughTunnel);
        (await s_check.AllowsAsync(path, "alias.example", IPAddress.Loopback.MapToIPv6())).ShouldBe(alsoThroughTunnel);
    }

    [Test]
    public async Task A_star_allows_every_name_without_a_name_server() =>
        (await new HostCheck(() => ["*"], () => throw new InvalidOperationException()).AllowsAsync("/", "other.example", s_outer)).ShouldBeTrue();

    [Test]
    public async Task A_failed_look_up_is_repeated_and_a_good_one_is_kept()
    {
        var answers = new Queue<string[]>([[], ["host1.example.net"]]);
        var check = new HostCheck(() => [], () => Task.FromResult(answers.Dequeue()));
        foreach (var isAllowed in (bool[])[false, true, true]) (await check.AllowsAsync("/", "host1.example.net", s_outer)).ShouldBe(isAllowed);
    }
}
