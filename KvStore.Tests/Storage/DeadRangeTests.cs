using System.Text;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>A scan does not read again the deleted and expired records that an earlier scan has passed, and still misses no live record.</summary>
internal sealed class DeadRangeTests
{
    private const int Jobs = 3_000;
    private const long NowMs = 5_000_000;

    private SimEngine _sim = null!;
    private PartitionStore _store = null!;
    private ulong _index;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1);
        _store = _sim.Engine.CreatePartition(new PartitionId(1), []);
        _index = 0;
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    [Test]
    public void A_repeated_scan_skips_what_is_dead([Values] bool hasExpired, [Values] bool isInTables)
    {
        for (var job = 0; job < Jobs; job++) Put(job, hasExpired ? NowMs : 0);
        if (!hasExpired) Delete(0, Jobs);
        Put(Jobs);
        if (isInTables) Flush();
        Scan().ShouldBe((Key(Jobs), Jobs));
        Scan().ShouldBe((Key(Jobs), 0));
    }

    [Test]
    public void A_listing_of_expired_sessions_needs_no_seek_until_a_put([Values(10, 15, 29)] int fresh)
    {
        for (var job = 12; job < 20; job++) Put(job, NowMs);
        Put(30);
        Flush();
        List(30).ShouldBe(("", 8));
        _store.DeadRanges.Cover(Records.Key(Key(10)), Records.Key(Key(30)), new LogIndex(_index), NowMs).ShouldBeTrue();
        List(30).ShouldBe(("", 0));
        List(31).Live.ShouldBe(Key(30));
        List(13, NowMs - 1).Live.ShouldBe(Key(12));
        Put(fresh);
        List(30).Live.ShouldBe(Key(fresh));

        (string Live, int Dead) List(int end, long nowMs = NowMs)
        {
            using var scan = _store.OpenScan(Records.Key(Key(10)), Records.Key(Key(end)), includeOverlay: true, nowMs);
            return Read(scan, nowMs);
        }
    }

    /// <summary>A page has a limit on the records that it passes, and the partitions of a node share it.</summary>
    [Test]
    public void Short_pages_add_up([Values(7, 500)] int pageRecords)
    {
        Delete(0, Jobs);
        for (var first = 0; first < Jobs; first += pageRecords)
        {
            using var page = _store.OpenScan(Records.Key(Key(first)), [], includeOverlay: true, NowMs);
            for (var i = 0; i < pageRecords; i++) page.MoveNext();
        }

        Scan().Dead.ShouldBe(0);
        _store.DeadRanges.Find(Records.Key(Key(1_100))).ShouldNotBeNull().Records.ShouldBeGreaterThan(64, "small ranges are joined");
    }

    [Test]
    public void A_queue_that_is_worked_on_stays_cheap_behind_a_job_that_is_stuck()
    {
        Put(0);
        for (var job = 1; job < Jobs; job++)
        {
            Put(job);
            var (live, dead) = Scan();
            live.ShouldBe($"{Key(0)} {Key(job)}");
            dead.ShouldBeLessThan(5);
            Delete(job, job + 1);
        }
    }

    [Test]
    public void A_put_among_dead_records_is_seen_and_costs_little()
    {
        Delete(0, Jobs);
        Scan();
        Put(1_000);
        var (live, dead) = Scan();
        live.ShouldBe(Key(1_000));
        dead.ShouldBeLessThan(128);
    }

    /// <summary>With 1,024 partitions, the cache of each has room for about a hundred short ranges.</summary>
    [Test]
    public void A_queue_stays_cheap_after_more_deletions_than_short_ranges_fit([Values] bool isScannedMeanwhile)
    {
        const int many = 40_000;
        _sim.Engine.CreatePartitions([.. Enumerable.Range(2, 1_023).Select(id => (new PartitionId((ushort)id), default(ReplicaId), Array.Empty<byte>()))]);
        for (var job = 0; job < many; job += 500)
        {
            Delete(job, job + 500);
            if (isScannedMeanwhile) Scan().Dead.ShouldBeLessThan(500 + 128);
        }

        Scan();
        for (var job = many; job < many + 300; job++)
        {
            var again = job * 7919 % many;
            Put(job);
            Put(again);
            var (live, dead) = Scan();
            live.ShouldBe($"{Key(again)} {Key(job)}");
            dead.ShouldBeLessThan(300);
            Delete(job, job + 1);
            Delete(again, again + 1);
        }
    }

    [Test]
    public void A_scan_of_an_older_state_does_not_replace_a_long_range()
    {
        Delete(0, Jobs);
        using (var older = _store.OpenScan([], [], includeOverlay: true, NowMs))
        {
            for (var i = 0; i < 3; i++)
            {
                Delete(Jobs + (10 * i), Jobs + (10 * i) + 10);
                Scan();
            }

            ReadOn(older, 500, [], NowMs, out _);
        }

        Scan().Dead.ShouldBe(0);
    }

    [Test]
    public void A_put_during_the_first_scan_is_seen_by_the_next([Values] bool isFlushed)
    {
        Delete(0, Jobs);
        using (var first = _store.OpenScan([], [], includeOverlay: true, NowMs))
        {
            Put(1_000);
            if (isFlushed) Flush();
            Read(first, NowMs).Live.ShouldBeEmpty();
        }

        Scan().Live.ShouldBe(Key(1_000));
    }

    [Test]
    public void An_older_scan_still_sees_what_was_deleted_after_it_began()
    {
        Put(0);
        Delete(1, 50);
        Put(50);
        using var older = _store.OpenScan([], [], includeOverlay: true, NowMs);
        Delete(50, 100);
        Scan().Live.ShouldBe(Key(0));
        Read(older, NowMs).Live.ShouldBe($"{Key(0)} {Key(50)}");
    }

    [Test]
    public void Fast_writes_that_are_not_applied_are_seen()
    {
        Delete(0, Jobs);
        Scan();
        _store.Overlay.Put(new LogIndex(_index + 1), Records.Key(Key(7)), "job"u8, Records.Info(_index + 1));
        _store.Overlay.Publish(new LogIndex(_index + 1));
        Scan().ShouldBe((Key(7), 0));
    }

    [Test]
    public void Expired_records_are_seen_again_when_the_clock_is_set_back()
    {
        Delete(0, 50);
        Put(20, expiresAtMs: NowMs);
        Scan().Live.ShouldBeEmpty();
        Scan(NowMs - 1).Live.ShouldBe(Key(20));
    }

    [Test]
    public void Scans_agree_with_a_model_during_writes_and_other_scans([Range(1, 16)] int seed)
    {
        const int Keys = 600;
        var random = new Prng((ulong)seed);
        var live = new SortedSet<int>();
        var open = new List<(PartitionScan Scan, string Expected, List<string> Seen)>();
        for (var step = 0; step < 3_000 || open.Count > 0; step++)
        {
            var (from, choice) = (random.Next(Keys), step < 3_000 ? random.Next(100) : 99);
            var to = Math.Min(Keys, from + random.Next(300));

            // With few puts, ranges grow long, and are split.
            if (choice < 10 && seed % 2 == 0 && random.Next(8) > 0) continue;
            if (choice < 10)
            {
                Put(from);
                live.Add(from);
            }
            else if (choice < 12)
            {
                Delete(from, to);
                live.RemoveWhere(job => job >= from && job < to);
            }
            else if (choice == 12) Flush();
            else if (open.Count == 0 || (choice < 40 && open.Count < 4))
            {
                var expected = string.Join(' ', live.Where(job => job >= from && job < to).Select(Key));
                open.Add((_store.OpenScan(Records.Key(Key(from)), Records.Key(Key(to)), includeOverlay: true, NowMs), expected, []));
            }
            else if (random.Next(open.Count) is var at && open[at] is var (scan, expected, seen) && !ReadOn(scan, random.Next(60), seen, NowMs, out _))
            {
                scan.Dispose();
                open.RemoveAt(at);
                string.Join(' ', seen).ShouldBe(expected);
            }
        }
    }

    private static string Key(int job) => $"q/{job:d6}";

    /// <summary>False at the end of the scan.</summary>
    private static bool ReadOn(PartitionScan scan, int records, List<string> live, long nowMs, out int dead)
    {
        dead = 0;
        for (var i = 0; i < records; i++)
        {
            if (!scan.MoveNext()) return false;
            if (scan.Info.IsDead(nowMs)) dead++;
            else live.Add(Encoding.UTF8.GetString(scan.Key));
        }

        return true;
    }

    private static (string Live, int Dead) Read(PartitionScan scan, long nowMs)
    {
        var live = new List<string>();
        ReadOn(scan, int.MaxValue, live, nowMs, out var dead);
        return (string.Join(' ', live), dead);
    }

    /// <summary>The live keys, and how many dead records the scan had to pass.</summary>
    private (string Live, int Dead) Scan(long nowMs = NowMs)
    {
        using var scan = _store.OpenScan([], [], includeOverlay: true, nowMs);
        return Read(scan, nowMs);
    }

    private void Put(int job, long expiresAtMs = 0)
    {
        _store.Put(new LogIndex(++_index), Records.Key(Key(job)), "job"u8, Records.Info(_index, expiresAtMs));
        _store.Publish(Records.State(_index));
    }

    private void Delete(int from, int to)
    {
        for (var job = from; job < to; job++) _store.Delete(++_index, Key(job));
    }

    private void Flush()
    {
        _sim.Engine.RequestFlush();
        _sim.Scheduler.RunUntilIdle();
        _store.Durable.ShouldBe(_store.Applied);
    }
}
