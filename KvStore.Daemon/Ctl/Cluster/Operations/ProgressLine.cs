using System.Diagnostics;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Cluster.Operations;

/// <summary>One line on a terminal that says how far an operation is, or what it waits for. Elsewhere only what it waits for, each reason once.</summary>
internal sealed class ProgressLine(CtlContext context) : IDisposable
{
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly Throughput _pace = new();
    private double? _doneAtStart;
    private readonly HashSet<string> _told = [];
    private string _blockedReason = "";
    private bool _isShown;

    public void Show(OperationProgress progress)
    {
        _doneAtStart ??= progress.Done;
        var text = Text(progress, _doneAtStart.Value, _pace, Stopwatch.GetElapsedTime(_start));
        if (!context.Streams.ErrorIsTerminal)
        {
            Tell(progress, text);
            return;
        }

        context.Streams.Error.Write($"{ProgressBar.ClearLine}{(text.Length > HumanText.Columns ? text[..HumanText.Columns] : text)}");
        _isShown = true;
    }

    /// <summary>Clears the line. May be called twice.</summary>
    public void Dispose()
    {
        if (_isShown) context.Streams.Error.Write(ProgressBar.ClearLine);
        _isShown = false;
    }

    /// <summary>Prints a reason only when it is seen twice, because most clear within a second. JSON documents contain all of them.</summary>
    private void Tell(OperationProgress progress, string text)
    {
        var blockedReason = progress.WaitsFor.FirstOrDefault("");
        if (!context.Settings.Json && blockedReason.Length > 0 && blockedReason == _blockedReason && _told.Add(blockedReason)) context.Say(text);
        _blockedReason = blockedReason;
    }

    /// <param name="progress">Now.</param>
    /// <param name="doneAtStart">The fraction that was done when this command started waiting.</param>
    /// <param name="pace">The throughput since then. This call updates it.</param>
    /// <param name="elapsed">How long this command has waited.</param>
    public static string Text(OperationProgress progress, double doneAtStart, Throughput pace, TimeSpan elapsed)
    {
        var (title, done, bytes) = (progress.Operation.Title, progress.Done, progress.Operation.Bytes);
        var since = Math.Max(0, done - doneAtStart);
        pace.Note(elapsed, (long)(since * bytes), doneAtStart < 1 ? since / (1 - doneAtStart) : 1);
        return progress.WaitsFor.Count > 0
            ? $"{title} {HumanText.Percent(done)}, waiting: {progress.WaitsFor[0]}"
            : ProgressBar.Line(title, (long)(done * bytes), done, pace);
    }
}
