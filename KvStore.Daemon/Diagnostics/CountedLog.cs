using KvStore.Core.Io;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// A logger that writes each warning or error at most once a minute, and reports the number of suppressed repetitions with the next one. Otherwise a corrupt
/// block that every read hits would flood the journal and hide other messages. So would remote clients that cause a different text each time.
/// </summary>
internal sealed class CountedLog(ILogger log, IClock clock) : ILogger
{
    /// <summary>The template of unrelated messages, which therefore has a higher limit.</summary>
    public const string AnyMessage = "{Message}";

    private const long RepeatAfterNs = 60_000_000_000;

    /// <summary>The number of different texts of one template that are written per minute.</summary>
    private const int MaxOfOneKind = 20;

    /// <summary>The same limit for <see cref="AnyMessage"/>. Each text may name another block of a failing disk, or another request's trace.</summary>
    private const int MaxOfAnyKind = 200;

    /// <summary>The number of remembered texts. Beyond it, the oldest may be written again early.</summary>
    private const int MaxTexts = 256;

    private readonly Dictionary<string, Occurrences> _texts = [];

    /// <summary>The occurrences by message template.</summary>
    private readonly Dictionary<string, Occurrences> _kinds = [];
    private readonly Lock _gate = new();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => log.BeginScope(state);

    public bool IsEnabled(LogLevel logLevel) => log.IsEnabled(logLevel);

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (logLevel < LogLevel.Warning)
        {
            log.Log(logLevel, eventId, state, exception, formatter);
            return;
        }

        if (Count(formatter(state, exception), KindOf(state)) is not { } note) return;
        log.Log(logLevel, eventId, state, exception, note.Length == 0 ? formatter : (s, e) => $"{formatter(s, e)} ({note})");
    }

    private static string KindOf<TState>(TState state) =>
        state is IReadOnlyList<KeyValuePair<string, object?>> { Count: > 0 } parts ? parts[^1].Value as string ?? "" : "";

    /// <summary>Returns a note on what was suppressed since the last such line, or null if this message is suppressed too.</summary>
    private string? Count(string text, string kind)
    {
        var now = clock.BootTimeNs;
        lock (_gate)
        {
            if (_texts.TryGetValue(text, out var same) && now - same.SinceNs < RepeatAfterNs)
            {
                same.Suppressed++;
                return null;
            }

            if (!_kinds.TryGetValue(kind, out var alike) || now - alike.SinceNs >= RepeatAfterNs)
            {
                var before = alike?.Suppressed ?? 0;
                _kinds[kind] = alike = new Occurrences { SinceNs = now };
                if (before > 0) return Written($"{before} similar messages suppressed");
            }

            if (alike.Written >= (kind == AnyMessage ? MaxOfAnyKind : MaxOfOneKind))
            {
                alike.Suppressed++;
                return null;
            }

            return Written(same is { Suppressed: > 0 } ? $"{same.Suppressed} repetitions suppressed" : "");

            string Written(string note)
            {
                alike.Written++;
                if (same is null && _texts.Count >= MaxTexts) _texts.Remove(_texts.MinBy(t => t.Value.SinceNs).Key);
                _texts[text] = new Occurrences { SinceNs = now };
                return note;
            }
        }
    }

    private sealed class Occurrences
    {
        public required long SinceNs { get; init; }

        public int Written { get; set; }

        public long Suppressed { get; set; }
    }
}
