using KvStore.Daemon.Server;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Server;

public sealed class LobbyTests
{
    private Lobby<string> _lobby = null!;

    [SetUp]
    public void Begin() => _lobby = new Lobby<string>();

    [Test]
    public void A_full_host_gets_room_from_its_silent_connections_after_a_second()
    {
        Fill(host: 1, 256, speakTls: false);
        _lobby.IsFullFor(1).ShouldBeTrue();
        _lobby.IsFullFor(2).ShouldBeFalse();
        _lobby.TakeSilent(1, 1_000).ShouldBeEmpty();
        _lobby.TakeSilent(1, 1_002).ShouldBe(["1.0", "1.1"]);
        _lobby.IsFullFor(1).ShouldBeFalse();
    }

    [Test]
    public void Handshakes_under_way_keep_their_places_until_their_time_is_over()
    {
        Fill(host: 1, 256, speakTls: true);
        _lobby.TakeSilent(1, 4_000).ShouldBeEmpty();
        _lobby.Replace("1.0", "secured", 2_000).ShouldBeTrue();
        _lobby.TakeSilent(1, 4_000).ShouldBeEmpty();
        _lobby.Late(5_002).ShouldBe(["1.1"]);
    }

    [Test]
    public void When_all_places_are_taken_the_newest_of_the_host_with_the_most_go()
    {
        Fill(host: 1, 200, speakTls: true);
        Fill(host: 2, 256, speakTls: true);
        Fill(host: 3, 56, speakTls: true);
        _lobby.Replace("2.0", "nearly done", 2_999).ShouldBeTrue();
        _lobby.Enter("another", 4, 3_000).ShouldBe(Enumerable.Range(192, 64).Select(i => $"2.{i}"), ignoreOrder: true);
        _lobby.Count.ShouldBe(449);
        _lobby.Replace("2.255", "secured", 3_000).ShouldBeFalse();
    }

    [Test]
    public void Silent_connections_go_before_newer_handshakes()
    {
        _lobby.Enter("silent", 1, 0);
        Fill(host: 1, 255, speakTls: true);
        Fill(host: 2, 255, speakTls: true);
        Fill(host: 3, 1, speakTls: true);
        _lobby.Enter("another", 4, 3_000).ShouldContain("silent");
    }

    [Test]
    public void Among_hosts_with_one_connection_each_the_oldest_goes()
    {
        for (var host = 0; host < 512; host++) _lobby.Enter($"{host}", (ulong)host, host).ShouldBeEmpty();
        _lobby.Enter("another", 1_000, 512).ShouldBe(["0"]);
    }

    /// <summary>One each millisecond, from 0 on.</summary>
    private void Fill(ulong host, int count, bool speakTls)
    {
        for (var i = 0; i < count; i++)
        {
            _lobby.Enter($"{host}.{i}", host, i).ShouldBeEmpty();
            if (speakTls) _lobby.BeginTls($"{host}.{i}");
        }
    }
}
