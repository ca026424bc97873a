using System.IO.Hashing;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>
/// A report with what its first node has added.
/// <code>string token, u64 name, u32 age in ms, report</code>
/// </summary>
/// <param name="Token">The name of the sender's token, or empty.</param>
/// <param name="Name">A hash of the host, the unit, the program and the prefixes. A restart keeps it.</param>
/// <param name="ArrivedMs">
/// When it reached that node, by the holder's monotonic clock. In a message, 0 is the moment of sending.
/// </param>
internal sealed record ReceivedReport(string Token, ulong Name, long ArrivedMs, ServiceReport Report)
{
    /// <summary>Identifies the process. It has the token, so that no token can speak for another's services.</summary>
    public (string Token, ulong Process) Key => (Token, Report.Process.Id);

    /// <summary>When the process started, by the holder's clock. It is too late by the report's transit time.</summary>
    public long StartedMs => ArrivedMs - Report.UptimeMs;

    public static ReceivedReport Of(string token, ServiceReport report, long nowMs)
    {
        using var name = new FrameBuffer();
        var writer = new WireWriter(name);
        (report.Process with { Id = 0, Boot = 0, StartedMs = 0 }).Write(ref writer);
        foreach (var (source, _) in report.Sources) writer.Bytes16(source.Prefix);
        writer.Complete();
        return new(token, XxHash3.HashToUInt64(name.Written), nowMs, report);
    }

    public bool IsRecent(long nowMs) => nowMs - ArrivedMs <= ServiceReport.SilentAfterMs;

    /// <summary>Converts between the holder's clock and that of a message.</summary>
    public ReceivedReport Shifted(long byMs) => this with { ArrivedMs = ArrivedMs + byMs };

    /// <summary>Returns the reports that no longer matter: they are not recent, and a later process has their name.</summary>
    /// <param name="isRevoked">Whether a report's token is revoked. Only then may its successor have another token.</param>
    public static List<ReceivedReport> ReplacedAmong(
        IReadOnlyCollection<ReceivedReport> reports, long nowMs, Func<ReceivedReport, bool> isRevoked)
    {
        if (reports.All(report => report.IsRecent(nowMs))) return [];
        var withinToken = reports.GroupBy(report => (report.Token, report.Name)).SelectMany(Predecessors);
        var acrossTokens = reports.GroupBy(report => report.Name).SelectMany(Predecessors).Where(isRevoked);
        return [.. withinToken.Concat(acrossTokens).Where(old => !old.IsRecent(nowMs))];
    }

    /// <summary>Whether this report was certainly made before the other process started.</summary>
    public bool IsBeforeStartOf(ReceivedReport other) => SharesClockWith(other)
        ? Report.TimeMs < other.Report.Process.StartedMs
        : ArrivedMs + ServiceReport.TransitMs < other.StartedMs;

    /// <summary>Whether this report was certainly made after the other process started.</summary>
    public bool IsAfterStartOf(ReceivedReport other) => SharesClockWith(other)
        ? Report.TimeMs > other.Report.Process.StartedMs
        : ArrivedMs - ServiceReport.TransitMs > other.StartedMs;

    public static void Write(ref WireWriter writer, ReceivedReport received)
    {
        writer.String(received.Token);
        writer.UInt64(received.Name);
        writer.UInt32((uint)Math.Clamp(-received.ArrivedMs, 0, uint.MaxValue));
        received.Report.Write(ref writer);
    }

    public static ReceivedReport Read(ref WireReader reader) =>
        new(reader.ReadString(), reader.ReadUInt64(), -reader.ReadUInt32(), ServiceReport.Read(ref reader));

    private static IEnumerable<ReceivedReport> Predecessors(IEnumerable<ReceivedReport> namesakes)
    {
        var newest = namesakes.MaxBy(report => report.StartedMs)!;
        return namesakes.GroupBy(report => report.Report.Process.Boot).SelectMany(ofBoot =>
        {
            var newestOfBoot = ofBoot.MaxBy(report => report.Report.Process.StartedMs)!;
            return ofBoot.Where(old => old.IsBeforeStartOf(newestOfBoot) || old.IsBeforeStartOf(newest));
        });
    }

    private bool SharesClockWith(ReceivedReport other) => Report.Process.Boot == other.Report.Process.Boot;
}
