using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace KvStore.Tests.Chaos.Nodes;

/// <summary>
/// Logs when a core, the disk or this process stalls. The emulated network runs in this process, and all nodes share
/// the cores and the disk, so a stall may explain a violation. It excuses none, because the nodes may have caused it.
/// </summary>
internal sealed partial class MachineStalls : IDisposable
{
    /// <summary>Half of the silence after which nodes hold an election.</summary>
    private const long StallNs = 500_000_000;

    private const int ProbeEveryMs = 100;

    private readonly ManualResetEventSlim _stop = new();
    private readonly List<Thread> _witnesses = [];
    private readonly ChaosJournal _journal;
    private readonly FileStream _file;

    /// <param name="directory">It is on the disk that holds the nodes' disks.</param>
    public MachineStalls(string directory, ChaosJournal journal)
    {
        if (!OperatingSystem.IsLinux()) throw new PlatformNotSupportedException();
        _journal = journal;
        _file = File.Create(Path.Combine(directory, "probe"), bufferSize: 0, FileOptions.DeleteOnClose);
        Watch("the disk", () =>
        {
            _file.WriteByte(0);
            _file.Flush(flushToDisk: true);
        });
        using var self = Process.GetCurrentProcess();
        var cores = (long)self.ProcessorAffinity;
        foreach (var core in Enumerable.Range(0, 64).Where(core => (cores >> core & 1) != 0))
            Watch($"core {core}", () => _ = SetAffinity(thread: 0, sizeof(long), 1L << core));
    }

    public void Dispose()
    {
        _stop.Set();
        _witnesses.ForEach(witness => witness.Join());
        _stop.Dispose();
        _file.Dispose();
    }

    private void Watch(string what, Action probe)
    {
        var witness = new Thread(() =>
        {
            for (var lastNs = _journal.NowNs; !_stop.Wait(ProbeEveryMs); lastNs = _journal.NowNs)
            {
                probe();
                var lateNs = _journal.NowNs - lastNs - (ProbeEveryMs * 1_000_000L);
                if (lateNs < StallNs) continue;
                _journal.Say(string.Create(CultureInfo.InvariantCulture, $"STALL of {what} for {lateNs / 1e9:F1} s"));
            }
        });
        _witnesses.Add(witness);
        witness.Start();
    }

    [LibraryImport("libc.so.6", EntryPoint = "sched_setaffinity")]
    private static partial int SetAffinity(int thread, nuint bytes, in long cores);
}
