using KvStore.Daemon.Listeners;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class ClientMemoryTests
{
    private const int Large = 10 << 20;
    private const int Small = 1000;

    [Test]
    public void One_connection_keeps_two_of_the_largest_requests_beside_its_answers()
    {
        using var account = new ClientMemory.Account(new ClientMemory(), 1);
        using var unread = new ClientMemory.Buffered(account);
        unread.TrySet(2L * Limits.PendingReplyBytes).ShouldBeTrue();
        account.TryKeep(Limits.FrameBytes).ShouldBeTrue();
        account.TryKeep(Limits.FrameBytes).ShouldBeTrue();
        account.TryKeep(1 << 20).ShouldBeFalse();
        account.Forget(Limits.FrameBytes);
        account.TryKeep(1 << 20).ShouldBeTrue();
    }

    /// <summary>The client takes an earlier answer while this one is still being compressed.</summary>
    [Test]
    public void Capacity_beside_an_answer_does_not_depend_on_when_it_was_counted()
    {
        using var account = new ClientMemory.Account(new ClientMemory(), 1);
        using var unread = new ClientMemory.Buffered(account);
        unread.TrySet(Large).ShouldBeTrue();
        var capacity = unread.CapacityBeside(Large);
        unread.TrySet(0).ShouldBeTrue();
        unread.CapacityBeside(Large).ShouldBe(capacity);
        unread.TrySet(Large + capacity).ShouldBeTrue();
    }

    [Test]
    public void Responses_leave_half_of_the_pool_to_the_requests_of_their_host()
    {
        var memory = new ClientMemory(8 * Large);
        Connections(memory, host: 1, 10).Count(TryKeepResponse).ShouldBe(4);
        Connections(memory, host: 1, 10).Count(account => account.TryKeep(Large)).ShouldBe(4);
        Connections(memory, host: 2, 10).Count(TryKeepResponse).ShouldBe(4);

        static bool TryKeepResponse(ClientMemory.Account account) => account.ResponseCapacityBytes >= Large && account.TryKeep(Large);
    }

    [Test]
    public void A_host_that_has_taken_all_memory_leaves_others_an_equal_part()
    {
        var memory = new ClientMemory(4 * Large);
        Connections(memory, host: 1, 10).Count(account => account.TryKeep(Large)).ShouldBe(4);
        Connections(memory, host: 2, 10).Count(account => account.TryKeep(Large)).ShouldBe(2);
    }

    [Test]
    public void Small_requests_are_kept_although_others_of_the_same_host_have_taken_its_memory()
    {
        var memory = new ClientMemory(4 * Large);
        var greedy = Connections(memory, host: 1, 10);
        greedy.Count(account => account.TryKeep(Large)).ShouldBe(4);
        using var modest = new ClientMemory.Account(memory, 1);
        for (var i = 0; i < 50; i++) modest.TryKeep(Small).ShouldBeTrue();
        modest.TryKeep(Large).ShouldBeFalse();
        greedy[0].Forget(Large);
        modest.TryKeep(Large).ShouldBeTrue();
    }

    /// <summary>The allowance of each connection shrinks as their number grows.</summary>
    [TestCase(100)]
    [TestCase(20_000)]
    [TestCase(200_000)]
    public void All_connections_of_a_host_together_keep_no_more_than_384_MiB(int connections)
    {
        var kept = 0L;
        foreach (var account in Connections(new ClientMemory(), host: 1, connections))
            for (var bytes = 1 << 20; bytes >= 64; bytes /= 2)
                while (account.TryKeep(bytes)) kept += bytes;

        kept.ShouldBeInRange(200L << 20, 384L << 20);
    }

    [Test]
    public void Answers_that_are_not_read_and_frames_that_have_begun_take_the_same_memory_as_requests()
    {
        var memory = new ClientMemory(4 * Large);
        var stalled = Connections(memory, host: 1, 10).ConvertAll(account => new ClientMemory.Buffered(account));
        stalled.Count(unread => unread.TrySet(Large)).ShouldBe(4);
        using var other = new ClientMemory.Account(memory, 1);
        other.TryKeep(Large).ShouldBeFalse();

        // One client has read some replies, and another has disconnected.
        stalled[0].TrySet(Large / 2).ShouldBeTrue();
        stalled[1].Dispose();
        stalled[1].TrySet(Large).ShouldBeTrue("a closed connection buffers nothing");
        other.TryKeep(Large).ShouldBeTrue();
    }

    [Test]
    public void Threads_that_keep_and_forget_leave_nothing_behind()
    {
        var memory = new ClientMemory(4 * Large);
        var accounts = Connections(memory, host: 1, 4);
        Parallel.For(0, 8, thread =>
        {
            var random = new Random(thread);
            for (var i = 0; i < 10_000; i++)
            {
                var (account, bytes) = (accounts[random.Next(accounts.Count)], random.Next(Large));
                if (account.TryKeep(bytes)) account.Forget(bytes);
            }
        });
        accounts.ForEach(account => account.TryKeep(Large).ShouldBeTrue());
        using var another = new ClientMemory.Account(memory, 1);
        another.TryKeep(Large).ShouldBeFalse();
    }

    private static List<ClientMemory.Account> Connections(ClientMemory memory, ulong host, int count) =>
        [.. Enumerable.Range(0, count).Select(_ => new ClientMemory.Account(memory, host))];
}
