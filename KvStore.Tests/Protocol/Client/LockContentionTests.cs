using KvStore.Protocol.Client.Leasing;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class LockContentionTests
{
    /// <summary>Each letter is an acquisition of that lock. It begins with the watch if it has a "w" below it.</summary>
    [TestCase("", "aaaaaaaa", "---w---w")]
    [TestCase("", "abcdefgh", "--------")]
    [TestCase("a", "abaaaaaaa", "w-www---w")]
    public void A_holder_overtakes_the_queue_at_most_three_times(string waitedFor, string locks, string expected)
    {
        var contention = new LockContention();
        foreach (var name in waitedFor) contention.OnWaited(new[] { (byte)name });

        string.Concat(locks.Select(name => contention.TakeTurn([(byte)name]) ? 'w' : '-')).ShouldBe(expected);
    }
}
