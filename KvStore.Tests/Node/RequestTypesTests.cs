using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class RequestTypesTests
{
    private static IEnumerable<FrameType> Requests =>
        Enum.GetValues<FrameType>().Where(type => Enum.GetName(type + 1) == $"{type}Reply");

    [Test]
    public void Exactly_the_requests_have_a_row() =>
        Enum.GetValues<FrameType>().Where(type => RequestTypes.Find(type) is not null).ShouldBe(Requests);

    [Test]
    public void The_coordinator_serves_exactly_its_rows()
    {
        using var cluster = new SimCluster(1).Led();
        foreach (var type in Requests.Where(type => RequestTypes.Find(type)!.Server != RequestServer.Membership))
        {
            var message = cluster.Await(cluster.Send(1, type, new byte[] { 0xff })).Error?.Message ?? "";
            message.Contains("answers no frame", StringComparison.Ordinal)
                .ShouldBe(RequestTypes.Find(type)!.Server == RequestServer.Host, $"{type}: {message}");
        }
    }
}
