using System.Buffers.Binary;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>Misbehaving clients lose their connections. The nodes and 16 well-behaved clients are not affected.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class HostileClientTests : ClusterUnderLoad
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    [TestCase(false)]
    [TestCase(true)]
    public async Task Garbage_ends_the_connection(bool afterHandshake)
    {
        const int connections = 100;
        var random = new Random(20261122);
        for (var i = 0; i < connections; i++)
        {
            using var connection = afterHandshake ? await RawConnection.HandshakeAsync(Victim) : await RawConnection.OpenAsync(Victim);
            var garbage = HostileClients.Garbage(random);
            await connection.TrySendAsync(garbage);
            (await connection.IsClosedWithinAsync(Timeout)).ShouldBeTrue($"connection {i}, {garbage.Length} bytes");
        }
    }

    [Test]
    public async Task Lengths_beyond_the_limit_are_refused_before_anything_is_awaited(
        [Values(false, true)] bool afterHandshake, [Values(Limits.FrameBytes + 1u, 1u << 31, uint.MaxValue, 0u)] uint length)
    {
        using var connection = afterHandshake ? await RawConnection.HandshakeAsync(Victim) : await RawConnection.OpenAsync(Victim);
        var head = new byte[Frame.HeaderSize];
        BinaryPrimitives.WriteUInt32LittleEndian(head, length);
        await connection.TrySendAsync(head);
        (await connection.IsClosedWithinAsync(Timeout)).ShouldBeTrue();
    }

    [Test]
    public async Task An_announced_large_frame_costs_no_memory_until_it_arrives()
    {
        const int connections = 100;
        var before = Victim.ResidentBytes;
        var opened = new List<RawConnection>();
        var head = new byte[Frame.HeaderSize];
        BinaryPrimitives.WriteUInt32LittleEndian(head, Limits.FrameBytes);
        for (var i = 0; i < connections; i++)
        {
            opened.Add(await RawConnection.HandshakeAsync(Victim));
            await opened[^1].TrySendAsync(head);
        }

        Load.Advance(500);
        var grown = Victim.ResidentBytes - before;
        opened.ForEach(c => c.Dispose());
        await TestContext.Out.WriteLineAsync($"{connections} promises of {Limits.FrameBytes >> 20} MiB: {grown >> 10} KiB more");
        grown.ShouldBeLessThan(100L << 20);
    }

    [Test]
    public async Task A_hello_that_comes_one_byte_a_second_is_not_waited_for()
    {
        using var connection = await RawConnection.OpenAsync(Victim);
        var closed = connection.IsClosedWithinAsync(Timeout);
        await HostileClients.SendOneByteASecondAsync(connection, RawConnection.HelloFrame(), CancellationToken.None);
        (await closed).ShouldBeTrue();
    }

    [Test]
    public async Task A_request_that_comes_one_byte_a_second_disturbs_no_other_client()
    {
        using var connection = await RawConnection.HandshakeAsync(Victim);
        var get = RawConnection.FrameOf(FrameType.Get, 1, output => GetRequest.Encode(output, ReadConsistency.Quorum, "load1"u8));
        using var second = new PeriodicTimer(TimeSpan.FromSeconds(1));
        for (var i = 0; i < 5; i++)
        {
            (await connection.TrySendAsync(get.AsMemory(i, 1))).ShouldBeTrue();
            await second.WaitForNextTickAsync();
            Load.ShouldHaveNoErrors();
        }
    }

    [Test]
    public async Task Clients_that_never_read_their_answers_are_not_served_beyond_a_bound()
    {
        const int clients = 30;
        const int valueBytes = 256 << 10;
        await using (var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [Victim.Endpoint] }))
        {
            var value = new byte[valueBytes];
            new Random(1).NextBytes(value);
            await client.PutAsync("large"u8.ToArray(), value, WriteOptions.Strong);
        }

        var before = Victim.ResidentBytes;
        var deaf = new List<RawConnection>();
        using var enough = new CancellationTokenSource();
        var senders = new List<Task<int>>();
        for (var i = 0; i < clients; i++)
        {
            deaf.Add(await RawConnection.HandshakeAsync(Victim, 4096));
            senders.Add(HostileClients.AskAndNeverReadAsync(deaf[^1], "large"u8.ToArray(), enough.Token));
        }

        var most = 0L;
        for (var i = 0; i < 20; i++)
        {
            Load.Advance(200);
            most = Math.Max(most, Victim.ResidentBytes - before);
        }

        await enough.CancelAsync();
        var asked = await Task.WhenAll(senders);
        deaf.ForEach(c => c.Dispose());
        await TestContext.Out.WriteLineAsync($"{clients} deaf clients sent {asked.Sum()} requests for {valueBytes >> 10} KiB: at most {most >> 20} MiB more");

        // Up to 384 MiB of answers may wait, and the queue's array grows by doubling.
        most.ShouldBeLessThan(2 * 384L << 20);
    }

    /// <remarks>Only writes of former members are kept until their signature is checked: 256 MiB of them, beside 68 MiB that arrive.</remarks>
    [TestCase(FrameType.Get, false, 256)]
    [TestCase(FrameType.Get, true, 256)]
    [TestCase((FrameType)PeerFrame.Survey, true, 256)]
    [TestCase((FrameType)PeerFrame.OldWalMerge, true, 384)]
    public async Task Frames_of_17_MB_are_taken_in_bounded_memory(FrameType type, bool compressed, int maxMiB)
    {
        const int connections = 20;
        var before = Victim.ResidentBytes;
        using var enough = new CancellationTokenSource();
        var senders = Enumerable.Range(0, connections)
            .Select(_ => HostileClients.SendForeverAsync(Victim, HostileClients.WithRubbish(type, compressed), enough.Token)).ToList();
        var most = 0L;
        for (var i = 0; i < 10; i++)
        {
            Load.Advance(100);
            most = Math.Max(most, Victim.ResidentBytes - before);
        }

        await enough.CancelAsync();
        var sent = await Task.WhenAll(senders);
        await TestContext.Out.WriteLineAsync($"{connections} connections sent {sent.Sum()} frames: at most {most >> 20} MiB more");
        sent.Sum().ShouldBeGreaterThan(0);
        most.ShouldBeLessThan((long)maxMiB << 20);
    }

    [Test]
    public async Task Two_thousand_idle_connections_cost_little()
    {
        const int connections = 2_000;
        var before = Victim.ResidentBytes;
        var idle = new List<RawConnection>();
        for (var i = 0; i < connections; i++) idle.Add(await RawConnection.HandshakeAsync(Victim));
        Load.Advance(2_000);
        var grown = Victim.ResidentBytes - before;
        idle.ForEach(c => c.Dispose());
        await TestContext.Out.WriteLineAsync($"{connections} idle connections: {grown >> 20} MiB more, {grown / connections / 1024.0:0.0} KiB each");
        grown.ShouldBeLessThan(connections * (64L << 10));
    }

    [Test]
    public async Task Silent_connections_of_one_host_keep_no_other_one_out()
    {
        const int connections = 1_000;
        var silent = new List<RawConnection>();
        for (var i = 0; i < connections; i++) silent.Add(await RawConnection.OpenAsync(Victim, from: "127.0.0.9"));
        for (var i = 0; i < 20; i++) (await RawConnection.HandshakeAsync(Victim)).Dispose();

        // The silent host itself has to wait for a second.
        Eventually.Holds(() => RawConnection.TryHandshakeAsync(Victim, from: "127.0.0.9").GetAwaiter().GetResult(),
            connection => connection is not null, TimeSpan.FromSeconds(10))!.Dispose();
        silent.ForEach(c => c.Dispose());
    }
}
