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

    /// <summary>When the host booted, by the holder's clock.</summary>
    private long BootedMs => ArrivedMs - Report.TimeMs;

    public static ReceivedReport Of(string token, ServiceReport report, long nowMs) =>
        new(token, NameOf(report.Sources, report.Process), nowMs, report);

    public bool IsRecent(long nowMs) => nowMs - ArrivedMs <= ServiceReport.SilentAfterMs;

    /// <summary>Converts between the holder's clock and that of a message.</summary>
    public ReceivedReport Shifted(long byMs) => this with { ArrivedMs = ArrivedMs + byMs };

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

    private static ulong NameOf(IEnumerable<(ServiceSource Source, RecordDigest)> sources, ServiceProcess process)
    {
        using var name = new FrameBuffer();
        var writer = new WireWriter(name);
        (process with { Id = 0, Boot = 0, StartedMs = 0 }).Write(ref writer);
        foreach (var (source, _) in sources) writer.Bytes16(source.Prefix);
        writer.Complete();
        return XxHash3.HashToUInt64(name.Written);
    }

    /// <summary>A process that cannot read its boot id, as with ProcSubset=pid, reports a random one.</summary>
    private bool SharesClockWith(ReceivedReport other) => Report.Process.Boot == other.Report.Process.Boot
        || (Report.Process.Host == other.Report.Process.Host
            && Math.Abs(BootedMs - other.BootedMs) <= ServiceReport.TransitMs);
}
