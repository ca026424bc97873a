using System.Diagnostics;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Diagnose.Load;

/// <summary>The rate of a load run, once a second on a terminal and nowhere else.</summary>
internal sealed class LoadProgress : IDisposable
{
    private readonly LoadRun _run;
    private readonly TextWriter _error;
    private readonly EverySecond? _ticks;
    private long _lastDone;
    private long _lastTime = Stopwatch.GetTimestamp();

    public LoadProgress(LoadRun run, CtlStreams streams)
    {
        _run = run;
        _error = streams.Error;
        if (streams.ErrorIsTerminal) _ticks = new EverySecond(Show);
    }

    /// <summary>Clears the line for good. May be called twice.</summary>
    public void Dispose()
    {
        if (_ticks is null) return;
        _ticks.Dispose();
        _error.Write(ProgressBar.ClearLine);
    }

    private void Show()
    {
        var (done, now) = (_run.Done, Stopwatch.GetTimestamp());
        var rate = Math.Max(0, done - _lastDone) / Stopwatch.GetElapsedTime(_lastTime, now).TotalSeconds;
        (_lastDone, _lastTime) = (done, now);
        _error.Write($"{ProgressBar.ClearLine}{HumanText.Count(done)} operations, {HumanText.Count((long)rate)} per second");
    }
}
