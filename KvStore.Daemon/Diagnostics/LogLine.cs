using System.Globalization;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;

namespace KvStore.Daemon.Diagnostics;

/// <summary>
/// Formats each message as one line. The journal gets a priority prefix (sd-daemon(3)) and adds the time itself. A terminal gets the time and the level.
/// </summary>
internal sealed class LogLine(bool forJournal) : ConsoleFormatter(FormatterName)
{
    public const string FormatterName = "kvd";

    public override void Write<TState>(in LogEntry<TState> entry, IExternalScopeProvider? scopes, TextWriter output)
    {
        var message = entry.Formatter(entry.State, entry.Exception);
        if (entry.Exception is { } cause) message += $": {cause}";
        var (priority, word) = entry.LogLevel switch
        {
            LogLevel.Critical => (2, "critical: "),
            LogLevel.Error => (3, "error: "),
            LogLevel.Warning => (4, "warning: "),
            LogLevel.Information => (6, ""),
            _ => (7, ""),
        };
        output.Write(forJournal ? $"<{priority}>" : string.Create(CultureInfo.InvariantCulture, $"{DateTime.UtcNow:HH:mm:ss.fff}Z {word}"));
        output.WriteLine(SecretMask.Hide(message).ReplaceLineEndings(" "));
    }
}
