using System.Globalization;
using System.Net;
using System.Text;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Services;

/// <summary>
/// The record of a job's success, which usually expires when the job is due. If that would be too soon for the waiting
/// hosts to see it, it stays longer, and its value says when the job is due. Times are Unix milliseconds.
/// </summary>
internal sealed class JobSuccess(long startMs, TimeSpan every)
{
    private const long ShortestLifeMs = 60_000;
    private const string DueMark = ", due again ";

    private readonly string _text = $"succeeded on {Dns.GetHostName()}, started {Time(startMs)}";

    public long DueMs { get; } = startMs + (long)every.TotalMilliseconds;

    /// <summary>Null for a lock, and for a record that never expires, which is not one of this command.</summary>
    public static long? DueMsOf(in ScanRecord record)
    {
        if (record is not { Lease: 0, ExpiresAtMs: { } expiryMs }) return null;
        var parts = Encoding.UTF8.GetString(record.Value.Span).Split(DueMark);
        return parts is [_, var due] && MomentText.TryParse(due, out var dueMs) ? dueMs : (long)expiryMs;
    }

    public static string Time(long ms, string fraction = "") => DateTimeOffset.FromUnixTimeMilliseconds(ms)
        .ToString($"yyyy-MM-dd'T'HH:mm:ss{fraction}'Z'", CultureInfo.InvariantCulture);

    public WriteOperation Put(ReadOnlyMemory<byte> key, long nowMs)
    {
        var expiryMs = Math.Max(DueMs, nowMs + ShortestLifeMs);
        var text = expiryMs == DueMs ? _text : _text + DueMark + Time(DueMs, ".fff");
        return new WriteOperation(WriteKind.Put, key, Encoding.UTF8.GetBytes(text)) { ExpiresAtMs = (ulong)expiryMs };
    }

    /// <summary>Whether a <see cref="Put"/> of this success has written the value.</summary>
    public bool Wrote(ReadOnlyMemory<byte> value) => value.Span.StartsWith(Encoding.UTF8.GetBytes(_text));
}
