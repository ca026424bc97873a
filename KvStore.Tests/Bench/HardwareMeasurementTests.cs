using KvStore.Bench.Emulation;
using KvStore.Bench.Reports;
using KvStore.Tests.Docs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Bench;

internal sealed class HardwareMeasurementTests
{
    private static readonly DiskSpeed Disk = new(ReadMs: 1, WriteMs: 2, FlushMs: 0, Iops: 1000, MBps: 100);

    [Test]
    public void Requests_within_the_caps_overlap()
    {
        var disk = new DiskModel();
        disk.WriteEndMs(Disk, 1000, 4096).ShouldBe(1002);
        disk.WriteEndMs(Disk, 1000, 4096).ShouldBe(1002);
        disk.ReadEndMs(Disk, 1000, 4096).ShouldBe(1001);
    }

    [TestCase(1000, 4096)]
    [TestCase(400, 250_000)]
    public void A_second_of_either_cap_takes_a_second_less_the_burst(int writes, int bytes)
    {
        var disk = new DiskModel();
        Enumerable.Range(0, writes).Max(_ => disk.WriteEndMs(Disk, 1000, bytes)).ShouldBe(2002 - DiskModel.BurstMs);
    }

    [Test]
    public void Refusals_and_late_answers_improve_neither_latency_nor_goodput()
    {
        Sample[] requests =
        [
            new(0, 7, Answer.Succeeded),
            new(900, 200, Answer.Succeeded),
            new(1000, 1, Answer.Refused),
            new(1000, 501, Answer.Succeeded),
        ];
        var samples = new Samples(requests, deadlineMs: 500);
        (samples.Count(Answer.Refused), samples.Count(Answer.TimedOut), samples.Failures).ShouldBe((1, 1, 2));
        (samples.QuantileMs(0.25), samples.QuantileMs(0.5), samples.QuantileMs(0.75)).ShouldBe((7, 200, 500));
        samples.Goodput(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(3)).ShouldBe(0.5);
    }

    [TestCase(false, "put")]
    [TestCase(true, "get put")]
    public void A_run_saves_its_medians_and_keeps_other_rows_only_on_request(bool keepsOthers, string names)
    {
        var path = Path.GetTempFileName();
        try
        {
            JsonReport.Write(path, [Row("get", 1), Row("put", 100)]);
            var report = new RoundsReport(path, keepsOthers);
            Array.ForEach([Row("put", 9), Row("put", 3), Row("put", 2)], report.Add);
            report.Save();
            var saved = new BenchResults(File.ReadAllText(path));
            saved.Names.ShouldBe(names.Split(' '));
            (saved.Figure("put"), saved.Figure("put", "max"), saved.Figure("put", "rounds")).ShouldBe((3, 9, 3));
        }
        finally
        {
            File.Delete(path);
        }

        static ReportRow Row(string name, double ms) => new(name, ms, null, null, "ms", null);
    }
}
