using KvStore.Core.Node.Scrub;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Two replicas have the same digest if and only if they hold the same.</summary>
internal sealed class ReplicaDigestTests
{
    private const long Expired = 5;

    [Test]
    public void Files_do_not_matter()
    {
        using var one = new SimEngine(1);
        using var other = new SimEngine(2);
        var (a, b) = (Filled(one), Filled(other));
        one.Engine.FlushAll();
        one.Scheduler.RunUntilIdle();
        DigestOf(a).ShouldBe(DigestOf(b));
    }

    [TestCase("value", true)]
    [TestCase("revision", true)]
    [TestCase("deleted", true)]
    [TestCase("expiry", true)]
    [TestCase("system", true)]
    [TestCase("missing", true)]
    [TestCase("the value of an expired record", false)]
    public void Each_record_matters(string what, bool isDifferent)
    {
        using var sim = new SimEngine(1);
        var (a, b) = (Filled(sim), Filled(sim, 2));
        foreach (var store in (PartitionStore[])[a, b])
        {
            var isFirst = store == a;
            var index = store.Applied.Index.Next;
            var info = Records.Info(index.Value);
            switch (what)
            {
                case "value": store.Put(index, "key"u8, isFirst ? "1"u8 : "2"u8, info); break;
                case "revision": store.Put(index, "key"u8, "1"u8, isFirst ? info : Records.Info(index.Value, term: 7)); break;
                case "deleted" when isFirst: store.Delete(index, "key"u8, info); break;
                case "deleted": store.Put(index, "key"u8, [], info); break;
                case "expiry": store.Put(index, "key"u8, "1"u8, info with { ExpiresAtMs = isFirst ? long.MaxValue : long.MaxValue - 1 }); break;
                case "system": store.PutSystem(index, "key"u8, isFirst ? "1"u8 : "2"u8, info); break;
                case "missing" when isFirst: store.Put(index, "key"u8, "1"u8, info); break;
                case "the value of an expired record": store.Put(index, "key"u8, isFirst ? "1"u8 : [], info with { ExpiresAtMs = Expired }); break;
            }

            store.Publish(Records.State(index.Value));
        }

        (DigestOf(a) != DigestOf(b)).ShouldBe(isDifferent);
    }

    /// <summary>One replica has merged its tables since, and another one has not.</summary>
    [TestCase(false)]
    [TestCase(true)]
    public void Dead_records_below_the_GC_horizon_do_not_matter(bool expires)
    {
        using var sim = new SimEngine(1);
        var (a, b) = (Filled(sim), Filled(sim, 2));
        if (expires) a.Put(new LogIndex(101), "key"u8, "value"u8, Records.Info(101, Expired));
        else a.Delete(new LogIndex(101), "key"u8, Records.Info(101));
        a.Publish(Records.State(101));
        b.Publish(Records.State(101));
        DigestOf(a).ShouldNotBe(DigestOf(b));
        foreach (var store in (PartitionStore[])[a, b])
        {
            store.SetGcHorizon(new LogIndex(101));
            store.Publish(Records.State(102));
        }

        DigestOf(a).ShouldBe(DigestOf(b));
    }

    [TestCase("aaa", Agreement.Equal, "")]
    [TestCase("aab", Agreement.MostEqual, "3")]
    [TestCase("baa", Agreement.MostEqual, "1")]
    [TestCase("abc", Agreement.NoMajority, "")]
    [TestCase("ab-", Agreement.NoMajority, "")]
    [TestCase("aa-", Agreement.Incomplete, "")]
    [TestCase("a--", Agreement.Incomplete, "")]
    [TestCase("---", Agreement.Incomplete, "")]
    [TestCase("a", Agreement.Equal, "")]
    public void Most_replicas_are_right(string digests, object agreement, string different)
    {
        var known = new Dictionary<NodeId, UInt128>();
        for (var i = 0; i < digests.Length; i++)
            if (digests[i] != '-') known.Add(new NodeId((ushort)(i + 1)), digests[i]);

        var comparison = DigestComparison.Of(digests.Length, known);
        comparison.Agreement.ShouldBe((Agreement)agreement);
        string.Concat(comparison.Different.Select(node => node.Value)).ShouldBe(different);
    }

    private static PartitionStore Filled(SimEngine sim, ushort id = 1)
    {
        var store = sim.Engine.CreatePartition(new PartitionId(id), "c"u8);
        for (ulong i = 1; i <= 100; i++) store.Put(i, $"key{i}", new string('v', 300));
        return store;
    }

    private static UInt128 DigestOf(PartitionStore store)
    {
        using var state = store.PinState();
        using var records = state.Open();
        var digest = new ReplicaDigest(state, store.GcHorizon);
        for (; !records.IsAtEnd; records.Next()) digest.Add(records);
        return digest.Value;
    }
}
