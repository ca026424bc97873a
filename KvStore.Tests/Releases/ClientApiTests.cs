using KvStore.Core.Ring;
using KvStore.Daemon.Commands;
using KvStore.Protocol.Client;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>What the .NET client offers to applications changes only on purpose.</summary>
internal sealed class ClientApiTests
{
    /// <summary>A new public member shows up as a difference in this file, so that offering it to applications is a decision.</summary>
    [Test]
    public void The_list_of_the_public_api_is_current() => GoldenFile.CheckAt(
        Path.Combine(SourceFiles.Root, "KvStore.Tests/Golden/client-api.txt"), string.Join('\n', PublicApi.Of(typeof(KvClient).Assembly)) + "\n");

    [Test]
    public void The_server_has_no_public_types() =>
        new[] { typeof(Topology), typeof(DaemonCommands) }.SelectMany(type => type.Assembly.GetExportedTypes())
            .ShouldBeEmpty();
}
