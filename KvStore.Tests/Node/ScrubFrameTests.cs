using KvStore.Core.Node.Scrub;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Released nodes read these frames, so their bytes must not change.</summary>
internal sealed class ScrubFrameTests
{
    [Test]
    public void A_divergence_notice_has_its_released_bytes()
    {
        var notice = new DivergenceNotice(new PartitionId(0x0102), new ReplicaId(3), new LogIndex(4));
        var body = new ByteBuffer();
        notice.Encode(body);
        Convert.ToHexString(body.Written).ShouldBe("0201" + "0300000000000000" + "0400000000000000");
        DivergenceNotice.TryDecode([.. body.Written, 0xFF]).ShouldBe(notice);
        DivergenceNotice.TryDecode(body.Written[..^1]).ShouldBeNull();
    }

    [TestCase(false, false, "00")]
    [TestCase(true, true, "01" + "09000000000000000000000000000000")]
    [TestCase(true, false, "02")]
    public void A_report_has_its_released_bytes(bool hasEnded, bool hasDigest, string tail)
    {
        var report = new ReplicaReport(new PartitionId(0x0102), new LogIndex(4), hasEnded, hasDigest ? (UInt128)9 : null);
        var body = new ByteBuffer();
        report.Encode(body);
        Convert.ToHexString(body.Written).ShouldBe("0201" + "0400000000000000" + tail);
        ReplicaReport.TryDecode(body.Written).ShouldBe(report);
        ReplicaReport.TryDecode(body.Written[..^1]).ShouldBeNull();
    }
}
