using System.Net;
using System.Net.Sockets;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class BindingTests
{
    /// <summary>Also in the fair shares of hosts: all IPv4 addresses would otherwise be one host, because they begin alike.</summary>
    [Test]
    public async Task A_port_at_all_addresses_is_open_for_IPv4_and_knows_such_callers_by_their_address()
    {
        if (!Socket.OSSupportsIPv6) Assert.Ignore("this host has no IPv6");
        using var listener = Binding.Open(new IPEndPoint(IPAddress.IPv6Any, 0), 1);
        using var caller = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await caller.ConnectAsync(IPAddress.Loopback, ((IPEndPoint)listener.LocalEndPoint!).Port);
        using var connection = new FrameConnection(await listener.AcceptAsync());
        connection.Remote.ShouldBe(caller.LocalEndPoint);
    }
}
