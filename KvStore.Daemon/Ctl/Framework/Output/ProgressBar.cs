using System.Diagnostics;
using KvStore.Daemon.Ctl.Shared.Documents;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Output;

/// <summary>
/// Shows the progress of a long command once a second: as a bar on a terminal, as a document with --json, and
/// otherwise not at all. Until it is disposed, only <see cref="CtlContext.Say"/> may print.
/// </summary>
internal sealed class ProgressBar : IDisposable
{
    public const string ClearLine = "\r\e[K";
    private const int BarCells = 24;

    private const int SecondsPerLogLine = 10;

    private readonly CtlContext _context;
    private readonly string _doing;
    private readonly Func<(long Bytes, double? Share)> _done;
    private readonly Throughput _pace = new();
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly EverySecond? _ticks;
    private int _seconds;

    /// <param name="context">Says where to.</param>
    /// <param name="doing">One word, such as `saving`.</param>
    /// <param name="done">
    /// What is done, in bytes and as a share of the whole from 0 to 1; null if it has no known end. Any thread.
    /// </param>
    public ProgressBar(CtlContext context, string doing, Func<(long Bytes, double? Share)> done, bool isLogged = false)
    {
        // A thread of its own shows it: an exception there would end the process.
        _context = context.ToTheEnd();
        _doing = doing;
        _done = done;
        if (isLogged || context.Settings.Json || context.Streams.ErrorIsTerminal) _ticks = new EverySecond(Show);
    }

    /// <summary>Without a terminal, it also writes a line every ten seconds, for the journal of a service.</summary>
    public static ProgressBar Logged(CtlContext context, string doing, Func<(long Bytes, double? Share)> done) =>
        new(context, doing, done, isLogged: true);

    /// <summary>The bar and its numbers, in less than 80 columns.</summary>
    public static string Line(string doing, long bytes, double? share, Throughput pace)
    {
        var cells = (int)(Math.Clamp(share ?? 0, 0, 1) * BarCells);
        var bar = share is { } part
            ? $"[{new string('#', cells)}{new string('.', BarCells - cells)}] {HumanText.Percent(part)}  "
            : "";
        var left = pace.Remaining is { } remaining ? $", {SpokenDuration.Of(remaining)} left" : "";
        return $"{doing} {bar}{HumanText.Bytes((ulong)bytes)}, {HumanText.Bytes((ulong)pace.BytesPerSecond)}/s{left}";
    }

    /// <summary>Removes the bar. May be called twice.</summary>
    public void Dispose()
    {
        _ticks?.Dispose();
        if (_context.Streams.ErrorIsTerminal && !_context.Settings.Json) _context.Streams.Error.Write(ClearLine);
    }

    private void Show()
    {
        var (bytes, share) = _done();
        _pace.Note(Stopwatch.GetElapsedTime(_start), bytes, share ?? 0);
        if (!_context.Settings.Json)
        {
            if (_context.Streams.ErrorIsTerminal)
                _context.Streams.Error.Write(ClearLine + Line(_doing, bytes, share, _pace));
            else if (++_seconds % SecondsPerLogLine == 0) _context.Say(Line(_doing, bytes, share, _pace));
            return;
        }

        _context.Print(ProgressDocument.Json(_doing, bytes, share, _pace));
        _context.Flush();
    }
}
