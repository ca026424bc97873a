using System.Diagnostics;
using KvStore.Core.Storage.Compaction;
using KvStore.Tests.Simulation;

namespace KvStore.Tests.Storage.Faults;

/// <summary>A fixed piece of work on a simulated disk, one call of which can be made to fail, and what must hold afterwards.</summary>
internal abstract class FaultWork : IDisposable
{
    private readonly List<string> _sites = [];
    private bool _isRecording;
    private int _calls;

    /// <summary>The call that fails, from 1; 0 for none.</summary>
    public int FailingCall { get; init; }

    public int Errno { get; init; }

    /// <summary>The reports of the failure: exceptions for callers, and listener events for the node.</summary>
    public List<Exception> Told { get; } = [];

    protected SimDisk Disk { get; set; } = new(7) { CapacityBytes = 64 << 20, HoldsPages = true };

    /// <summary>Returns where each call came from, in their order, instead of failing. Empty for a call of the test itself.</summary>
    public IReadOnlyList<string> Record()
    {
        _isRecording = true;
        Run();
        if (Told.Count > 0) throw new InvalidOperationException($"the work fails by itself: {Told[0].Message}", Told[0]);
        return _sites;
    }

    /// <summary>Works until the end or until the failure stops the work.</summary>
    public void Run()
    {
        Disk.Fault = OnCall;
        try
        {
            Work();
        }
        catch (Exception e) when (e is IOException or InvalidOperationException or ObjectDisposedException)
        {
            Told.Add(e);
        }

        Disk.Fault = null;
        NoteReports();
    }

    /// <summary>The power goes off where the work stopped: whatever was said to be durable is there, and the rest of the work can be done.</summary>
    public abstract void CheckAfterPowerCut();

    /// <summary>Releases what was not closed; nothing reaches the disk any more.</summary>
    public virtual void Dispose() => Disk.SwitchOff();

    protected abstract void Work();

    /// <summary>Adds the listeners' events to <see cref="Told"/>.</summary>
    protected abstract void NoteReports();

    /// <summary>Failures that belong to the work itself.</summary>
    protected virtual int ScriptedFault(DiskCall call, string path) => 0;

    /// <summary>The reading of sizes shares its sites with reads of records, whose failures must be reported.</summary>
    private static string SiteOf(DiskCall call)
    {
        var site = IoCallSites.Current(call)?.ToString() ?? "";
        var isForSizes = new StackTrace().GetFrames().Any(frame => frame.GetMethod()?.DeclaringType == typeof(ShareReader));
        return isForSizes ? $"{nameof(ShareReader)} ({site})" : site;
    }

    private int OnCall(DiskCall call, long number, string path)
    {
        _calls++;
        if (_isRecording) _sites.Add(SiteOf(call));
        return _calls == FailingCall ? Errno : ScriptedFault(call, path);
    }
}
