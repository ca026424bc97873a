using KvStore.Core.Io;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// A log in which a warning or an error stands once a minute, however often it occurs: the repetitions are counted and told with the next one.
/// A damaged block that every read meets would otherwise fill the journal, and hide what else there is. So would strangers who cause other words each time.
/// </summary>
internal sealed class CountedLog(ILogger log, IClock clock) : ILogger
{
    /// <summary>The template of lines that have nothing in common. So many more of them are written.</summary>
    public const string AnyMessage = "{Message}";

    private const long RepeatAfterNs = 60_000_000_000;

    /// <summary>So many different texts of one kind are written in a minute.</summary>
    private const int MaxOfOneKind = 20;

    /// <summary>As <see cref="MaxOfOneKind"/>, for <see cref="AnyMessage"/>. Each may name another block of a disk that fails, or the trace of another request.</summary>
    private const int MaxOfAnyKind = 200;

    /// <summary>Texts that are remembered; with more different ones than this, the oldest may be told again early.</summary>
    private const int MaxTexts = 256;

    private readonly Dictionary<string, Occurrences> _texts = [];

    /// <summary>By the text as it stands in the code, without names and numbers.</summary>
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

        if (Count(formatter(state, exception), KindOf(state)) is not { } unsaid) return;
        log.Log(logLevel, eventId, state, exception, unsaid.Length == 0 ? formatter : (s, e) => $"{formatter(s, e)} ({unsaid})");
    }

    private static string KindOf<TState>(TState state) => state is IReadOnlyList<KeyValuePair<string, object?>> { Count: > 0 } parts ? parts[^1].Value as string ?? "" : "";

    /// <summary>What was kept back since the last line about it; null if this is to be kept back, too.</summary>
    private string? Count(string text, string kind)
    {
        var now = clock.BootTimeNs;
        lock (_gate)
        {
            if (_texts.TryGetValue(text, out var same) && now - same.SinceNs < RepeatAfterNs)
            {
                same.Unsaid++;
                return null;
            }

            if (!_kinds.TryGetValue(kind, out var alike) || now - alike.SinceNs >= RepeatAfterNs)
            {
                var before = alike?.Unsaid ?? 0;
                _kinds[kind] = alike = new Occurrences { SinceNs = now };
                if (before > 0) return Written($"and {before} others like this since the last line about one");
            }

            if (alike.Written >= (kind == AnyMessage ? MaxOfAnyKind : MaxOfOneKind))
            {
                alike.Unsaid++;
                return null;
            }

            return Written(same is { Unsaid: > 0 } ? $"and {same.Unsaid} times more since the last line about it" : "");

            string Written(string unsaid)
            {
                alike.Written++;
                if (same is null && _texts.Count >= MaxTexts) _texts.Remove(_texts.MinBy(t => t.Value.SinceNs).Key);
                _texts[text] = new Occurrences { SinceNs = now };
                return unsaid;
            }
        }
    }

    private sealed class Occurrences
    {
        public required long SinceNs { get; init; }

        public int Written { get; set; }

        public long Unsaid { get; set; }
    }
}
