using System.Diagnostics;
using System.Threading.Channels;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Chaos.Locks;

/// <summary>One run of command.sh, and the <c>kvctl lock</c> that started it.</summary>
/// <param name="guardPid">The command's parent, which kills it when kvctl dies or misses the deadline.</param>
internal sealed class CommandCopy(Process kvctl, int guardPid, ulong fence)
{
    private const int SigKill = 9;
    private const int SigContinue = 18;
    private const int SigStop = 19;

    private readonly int _kvctlPid = kvctl.Id;
    private readonly StreamWriter _input = kvctl.StandardInput;
    private readonly Channel<int> _writeStatuses = Channel.CreateUnbounded<int>();
    private readonly TaskCompletionSource<int> _exit = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ulong Fence => fence;

    /// <summary>The exit status of kvctl, once the command has ended too.</summary>
    public Task<int> Exit => _exit.Task;

    public HolderFault Fault { get; private set; }

    public void Inject(HolderFault fault)
    {
        Fault = fault;
        if (fault == HolderFault.Pause) Signal(guardPid, SigStop);
        Signal(_kvctlPid, fault == HolderFault.Kill ? SigKill : SigStop);
    }

    public void Resume()
    {
        if (Fault == HolderFault.Pause) Signal(guardPid, SigContinue);
        Signal(_kvctlPid, SigContinue);
    }

    /// <summary>Returns the exit status of a fenced write; null if the command ends first.</summary>
    public async Task<int?> WriteAsync()
    {
        try
        {
            await _input.WriteLineAsync();
            return await _writeStatuses.Reader.ReadAsync();
        }
        catch (Exception ended) when (ended is IOException or ObjectDisposedException or ChannelClosedException)
        {
            return null;
        }
    }

    public void OnWritten(int status) => _writeStatuses.Writer.TryWrite(status);

    public void OnExit(int status)
    {
        _writeStatuses.Writer.Complete();
        _exit.SetResult(status);
    }

    public override string ToString() => $"pid {_kvctlPid} with the fencing token {fence}";

    private void Signal(int pid, int signal)
    {
        if (!Exit.IsCompleted) BackgroundProcess.Signal(pid, signal);
    }
}
