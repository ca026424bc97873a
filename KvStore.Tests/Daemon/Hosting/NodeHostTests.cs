using KvStore.Core.Node.Requests;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Config;
using KvStore.Daemon.Hosting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Hosting;

internal sealed class NodeHostTests
{
    /// <summary>This includes the requests that the host answers without a coordinator. The node opens no port.</summary>
    [Test]
    public void Every_request_is_authorized_before_it_is_served()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        try
        {
            var config = KvdConfig.Load(new ConfigSources { File = "/dev/null", Flags = [new("--data-dir", directory.FullName)] });
            using var host = new NodeHost(config, RunCommand.OptionsOf(config), NullLogger.Instance, fatal => Assert.Fail($"{fatal}"));
            foreach (var type in Enumerable.Range(0, 256).Select(number => (FrameType)number))
            {
                CodeOf(host, type, principal: null).ShouldBe(KvError.Unauthorized, $"{type}");
                CodeOf(host, type, new Principal(Identity.Probe, "h")).ShouldBe(KvError.Unauthorized, $"{type}");
            }

            CodeOf(host, FrameType.Get, new Principal(Identity.Anonymous, "h")).ShouldBe(KvError.NotInitialized);
            host.AccessRefusals.ShouldBe(512);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static KvError? CodeOf(NodeHost host, FrameType type, Principal? principal)
    {
        var reply = new SimReply();
        host.Handle(new RequestFrame { Type = type, Body = [], Context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = 0, Principal = principal } });
        return reply.Error?.Code;
    }
}
