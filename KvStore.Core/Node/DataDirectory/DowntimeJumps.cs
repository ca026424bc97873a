using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.DataDirectory;

/// <summary>Finds out whether the cluster time has jumped while this node was down.</summary>
/// <param name="logMs">The newest log time at the start.</param>
/// <param name="runOnDisk">Runs work that may block, in order.</param>
internal sealed class DowntimeJumps(
    NodeContext context, IFileSystem files, string directory, long logMs, Action<Action> runOnDisk)
{
    /// <summary>The file is written again when the offset has moved further.</summary>
    private const long MaxDriftMs = 500;

    private readonly ulong _kernelId = ((IClock)context.Clock).KernelId;
    private long? _savedOffsetMs;
    private bool _hasCompared;

    public void Register(NodeServices services)
    {
        if (_kernelId != 0 && ClockFile.Read(files, directory) is { } saved && saved.KernelId == _kernelId)
            _savedOffsetMs = saved.OffsetMs;
        services.EveryHeartbeat(Tick);
    }

    private void Tick()
    {
        if (context.Clock.OffsetMs is not { } offsetMs) return;
        if (!_hasCompared && JumpTo(offsetMs) is { } jump) context.Clock.Unreported.Enqueue(jump);
        _hasCompared = true;
        if (_kernelId == 0 || (_savedOffsetMs is { } savedMs && Math.Abs(offsetMs - savedMs) <= MaxDriftMs)) return;
        _savedOffsetMs = offsetMs;
        runOnDisk(() => Save(new ClockFile(_kernelId, offsetMs)));
    }

    private ClockJump? JumpTo(long offsetMs)
    {
        var nowMs = Math.Max(0, context.Clock.WallMs);
        var fromMs = _savedOffsetMs is { } savedMs ? Math.Max(0, nowMs + savedMs - offsetMs)
            : EarliestBeforeReboot(nowMs);
        return Math.Abs(nowMs - fromMs) > ClockJump.ToleranceMs ? new(fromMs, nowMs) { IsInDowntime = true } : null;
    }

    /// <summary>
    /// Returns the time from which the clock may have jumped forward during a reboot, or the present. Such a jump looks
    /// like a long downtime. So the node assumes one only if the clock was set back earlier, and has overtaken the log
    /// time during the downtime.
    /// </summary>
    private long EarliestBeforeReboot(long nowMs)
    {
        if (context.Topology.Jumps.LastSetback is not { } back) return nowMs;
        var wasBehindLog = logMs <= back.FromMs + ClockJump.ToleranceMs;
        return wasBehindLog && nowMs > back.FromMs ? back.ToMs : nowMs;
    }

    private void Save(ClockFile file)
    {
        try
        {
            file.Write(files, directory);
        }
        catch (DiskException failure)
        {
            context.Log.Warn($"the file {ClockFile.FileName} could not be written: {failure.Message}");
        }
    }
}
