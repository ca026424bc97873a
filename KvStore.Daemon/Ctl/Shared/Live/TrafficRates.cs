using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Live;

/// <summary>How many requests of clients a node answers a second.</summary>
internal readonly record struct TrafficRates(double Reads, double Writes, double Failures)
{
    /// <summary>Between two answers of the same node. Null if one is missing, or if its process was restarted meanwhile.</summary>
    public static TrafficRates? Between(StatusReply? before, StatusReply? now)
    {
        if (before is null || now is null || before.BootId != now.BootId || before.UptimeMs >= now.UptimeMs) return null;
        var seconds = (now.UptimeMs - before.UptimeMs) / 1000.0;
        var (from, to) = (before.Counts, now.Counts);
        return to.Reads < from.Reads || to.Writes < from.Writes || to.Failures < from.Failures ? null
            : new TrafficRates((to.Reads - from.Reads) / seconds, (to.Writes - from.Writes) / seconds, (to.Failures - from.Failures) / seconds);
    }

    public static TrafficRates operator +(TrafficRates one, TrafficRates other) =>
        new(one.Reads + other.Reads, one.Writes + other.Writes, one.Failures + other.Failures);
}
