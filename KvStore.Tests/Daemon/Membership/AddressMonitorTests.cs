using KvStore.Core.Io;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Io;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

internal sealed class AddressMonitorTests
{
    private string _directory = "";

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-relocation-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    /// <summary>An error would end the process at once, as one that has failed.</summary>
    [Test]
    public async Task A_node_can_stop_while_it_asks_another_member()
    {
        await using var self = new ScriptedNode();
        await using var other = new ScriptedNode();
        using var metrics = new NodeMetrics("1");
        using var lifecycle = LoneMember.In(_directory, self.Address, other.Address, metrics, _ => { }, out var config);
        using var relocation = new AddressMonitor(lifecycle, new OsFileSystem(), config, NullLogger.Instance);
        var identity = lifecycle.Identity;
        self.On(FrameType.Hello, _ =>
            ScriptedReply.Of(FrameType.HelloAck, new HelloAck { Node = 1, ClusterId = 1, Incarnation = identity.Incarnation, BootId = identity.Boot }.Encode));
        var isAsked = false;
        other.On(FrameType.Hello, _ =>
        {
            isAsked = true;
            relocation.Dispose();
            return ScriptedReply.Silence;
        });
        Exception? failure = null;
        await relocation.WatchAsync(cause => failure = cause).WaitAsync(TimeSpan.FromSeconds(20));
        failure.ShouldBeNull();
        isAsked.ShouldBeTrue();
    }

    /// <summary>It looks every ten seconds, so any short lack would end a healthy node.</summary>
    [Test]
    public async Task A_moment_without_descriptors_is_waited_out()
    {
        await using var self = new ScriptedNode();
        using var metrics = new NodeMetrics("1");
        using var lifecycle = LoneMember.In(_directory, self.Address, "127.0.0.1:1", metrics, _ => { }, out var config);
        using var relocation = new AddressMonitor(lifecycle, new OsFileSystem(), config, NullLogger.Instance);
        var identity = lifecycle.Identity;
        var isAsked = false;
        self.On(FrameType.Hello, _ =>
        {
            isAsked = true;
            return ScriptedReply.Of(FrameType.HelloAck,
                new HelloAck { Node = 1, ClusterId = 1, Incarnation = identity.Incarnation, BootId = identity.Boot }.Encode);
        });
        Exception? failure = null;
        Task watching;
        using (new NoDescriptors()) watching = relocation.WatchAsync(cause => failure = cause);
        isAsked.ShouldBeFalse();
        Eventually.Holds(() => isAsked || failure is not null);
        relocation.Dispose();
        await watching;
        failure.ShouldBeNull();
    }
}
