using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Primitives;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>What a node remembers of the logs of the others.</summary>
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class PeerWatermarksTests
{
    private static readonly NodeId s_peer = new(2);
    private readonly SimDisk _disk = new(1);
    private readonly NodeNotes _notes = new();

    [SetUp]
    public void CreateDirectory() => _disk.CreateDirectory("/data");

    [Test]
    public void A_start_that_found_less_than_was_durable_has_lost_acknowledged_state()
    {
        var marks = Open();
        marks.TryAdmit(s_peer, boot: 1, new Lsn(0), out _).ShouldBeTrue();
        marks.Advance(s_peer, boot: 1, new Lsn(100));
        marks.Advance(s_peer, boot: 1, new Lsn(90));
        marks.TryAdmit(s_peer, boot: 1, new Lsn(0), out _).ShouldBeTrue("the same start connects again");
        marks.TryAdmit(s_peer, boot: 2, new Lsn(99), out var known).ShouldBeFalse();
        known.ShouldBe(new Lsn(100));
        marks.HasForgotten(s_peer).ShouldBeTrue();
        marks.TryAdmit(s_peer, boot: 2, new Lsn(99), out _).ShouldBeFalse("it stays out");
        marks.Advance(s_peer, boot: 2, new Lsn(200));
        marks.TryAdmit(s_peer, boot: 3, new Lsn(100), out _).ShouldBeTrue("its newest directory");
        marks.HasForgotten(s_peer).ShouldBeFalse();
    }

    [Test]
    public void A_later_start_remembers()
    {
        var marks = Open();
        marks.TryAdmit(s_peer, boot: 1, new Lsn(0), out _);
        marks.Advance(s_peer, boot: 1, new Lsn(100));
        marks.Save();
        marks = Open();
        marks.TryAdmit(s_peer, boot: 1, new Lsn(0), out _).ShouldBeTrue("the peer has been running all the time");
        marks.TryAdmit(s_peer, boot: 2, new Lsn(99), out _).ShouldBeFalse();
    }

    [Test]
    public void Is_written_at_most_once_a_second_and_only_after_a_change()
    {
        var marks = Open();
        marks.TryAdmit(s_peer, boot: 1, new Lsn(0), out _);
        for (var ms = 0; ms < 10_000; ms += 100)
        {
            if (ms < 5_000) marks.Advance(s_peer, boot: 1, new Lsn((ulong)ms));
            marks.Tick(ms * 1_000_000L, save => save());
        }

        _disk.Count(DiskCall.Rename).ShouldBe(2, "both files at the admission");
        _disk.Count(DiskCall.Write).ShouldBe(2 + 5, "and one of them from 1 to 5 s");
        Open().TryAdmit(s_peer, boot: 2, new Lsn(4_899), out _).ShouldBeFalse();
    }

    [Test]
    public void A_torn_write_loses_only_itself([Values(3, 4)] int seconds)
    {
        var marks = Advanced(seconds);
        var newest = PeerWatermarks.FileNames.Single(name => _disk.Content($"/data/{name}").AsSpan().SequenceEqual(marks.Encode()));
        _disk.SetContent($"/data/{newest}", "torn"u8);
        Open().DurableOf(s_peer).ShouldBe(new Lsn((ulong)seconds - 1));
    }

    [Test]
    public void After_a_stop_an_earlier_release_finds_the_newest_marks([Values(3, 4)] int seconds)
    {
        var marks = Advanced(seconds);
        marks.Save();
        _disk.Content("/data/peers").ShouldBe(marks.Encode());
    }

    [Test]
    public void A_corrupt_file_is_reported_and_ignored()
    {
        _disk.SetContent($"/data/{PeerWatermarks.FileName}", "KVDPEERS????????"u8);
        Open().TryAdmit(s_peer, boot: 1, new Lsn(0), out _).ShouldBeTrue();
        _notes.Warnings.ShouldHaveSingleItem().ShouldContain("/data/peers is corrupt");
    }

    [Test]
    public void A_full_disk_is_no_reason_to_stop()
    {
        var marks = Open();
        marks.TryAdmit(s_peer, boot: 1, new Lsn(5), out _);
        var capacity = _disk.CapacityBytes;
        _disk.CapacityBytes = _disk.UsedBytes;
        marks.Save();
        _notes.Warnings.ShouldHaveSingleItem().ShouldContain("could not be written");
        _disk.CapacityBytes = capacity;
        marks.Advance(s_peer, boot: 1, new Lsn(6));
        marks.Save();
        Open().TryAdmit(s_peer, boot: 2, new Lsn(5), out _).ShouldBeFalse();
    }

    private PeerWatermarks Advanced(int seconds)
    {
        var marks = Open();
        marks.TryAdmit(s_peer, boot: 1, new Lsn(0), out _);
        for (var second = 1; second <= seconds; second++)
        {
            marks.Advance(s_peer, boot: 1, new Lsn((ulong)second));
            marks.Tick(second * 1_000_000_000L, save => save());
        }

        return marks;
    }

    private PeerWatermarks Open() => PeerWatermarks.Open(_disk, "/data", _notes);
}
