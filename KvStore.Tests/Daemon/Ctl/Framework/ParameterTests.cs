using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>The small languages of addresses and ids.</summary>
internal sealed class ParameterTests
{
    [TestCase("127.0.0.1:7400", 1)]
    [TestCase("a:1,b:2, c.example.org:65535", 3)]
    [TestCase("[::1]:7400", 1)]
    public void Endpoints(string text, int count) => EndpointText.Parse(text, out _)!.Length.ShouldBe(count);

    [TestCase("", "'' is not HOST:PORT: name a host, or remove the extra comma")]
    [TestCase("host", "'host' is not HOST:PORT")]
    [TestCase("host:", "'host:' is not HOST:PORT")]
    [TestCase(":7400", "':7400' is not HOST:PORT")]
    [TestCase("host:0", "'host:0' is not HOST:PORT")]
    [TestCase("host:65536", "'host:65536' is not HOST:PORT")]
    [TestCase("::1:7400", "'::1:7400' is not HOST:PORT: put an IPv6 address in brackets, as in [::1]:7400")]
    [TestCase("a:1,,b:2", "'' is not HOST:PORT: name a host, or remove the extra comma")]
    [TestCase("a:1,a:1", "'a:1' is listed twice")]
    public void No_endpoints(string text, string why)
    {
        EndpointText.Parse(text, out var error).ShouldBeNull();
        error.ShouldBe(why);
    }

    [Test]
    public void Endpoints_may_be_sockets()
    {
        EndpointText.Parse("/run/kvd/kvd.sock,a:1", out _).ShouldBe(["/run/kvd/kvd.sock", "a:1"]);
        EndpointText.Parse("/" + new string('x', 107), out var tooLong).ShouldBeNull();
        EndpointText.Parse("http://127.0.0.1:7400", out var noUrl).ShouldBeNull();
        noUrl.ShouldBe("'http://127.0.0.1:7400': write HOST:PORT, without http://");
        tooLong.ShouldEndWith("has 108 bytes, the path of a socket at most 107");
    }

    /// <summary>While the service is down, any user can listen at its usual address.</summary>
    [Test]
    public void Who_may_open_the_socket_of_the_service_looks_nowhere_else()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        var path = Path.Combine(directory.FullName, "kvd.sock");
        try
        {
            OwnNode.Endpoint(path).ShouldBe(path);
            directory.CreateSubdirectory("1");
            var instance = Path.Combine(directory.CreateSubdirectory("2").FullName, "kvd.sock");
            File.WriteAllText(instance, "");
            OwnNode.Endpoint(path).ShouldBe(instance, "only kvd@2 runs");
            File.WriteAllText(path, "");
            OwnNode.Endpoint(path).ShouldBe(path);
        }
        finally
        {
            directory.Delete(true);
        }

        OwnNode.Endpoint(path).ShouldBe("127.0.0.1:7400", "there is no service on this host");
    }
}
