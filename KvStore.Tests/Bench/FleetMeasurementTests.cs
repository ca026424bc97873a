using KvStore.Bench.Coordination;
using KvStore.Bench.Reports;
using KvStore.Tests.Docs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Bench;

internal sealed class FleetMeasurementTests
{
    [Test]
    public async Task A_change_is_delivered_when_each_watcher_has_it_however_often_a_page_repeats_it()
    {
        var deliveries = new Deliveries(changes: 2, watchers: 2);
        var (first, second) = (deliveries.NewWatcher(), deliveries.NewWatcher());
        first("@0v @1v"u8);
        first("@0v @1v"u8);
        second("@0v"u8);
        TimeAsync(0).IsCompletedSuccessfully.ShouldBeTrue();
        var delay = TimeAsync(1);
        delay.IsCompleted.ShouldBeFalse();
        second("@1v"u8);
        await delay;

        Task<double> TimeAsync(int change) => deliveries.TimeAsync(change, _ => Task.CompletedTask, default);
    }

    [Test]
    public void The_table_has_a_ratio_only_where_etcd_has_a_cost()
    {
        ReportRow[] rows =
        [
            new("HTTP: 9 members: CPU", 30, null, null, "%", null),
            new("etcd: 9 members: CPU", null, 20, null, "%", null),
            new("native: disk", 40, null, null, "B", null),
            new("etcd: disk", null, 0, null, "B", null),
        ];
        var table = FleetTable.Of(new BenchResults(string.Join('\n', rows.Select(JsonReport.Line))));
        table.ShouldMatch(@"9 members: CPU \| 20 % \| +\| 30 % \(1.5 ×\) \|");
        table.ShouldContain("| disk | 0.00 B | 40 B |");
    }
}
