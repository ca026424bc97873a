using System.Diagnostics;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Emulation;

/// <summary>An <see cref="Emulator"/> as a child process, which the generator's garbage collections cannot stop.</summary>
internal sealed unsafe class EmulatorProcess : IDisposable
{
    private readonly Process _process;
    private readonly DeviceState* _state;

    /// <param name="devices">Inheritable descriptors, which the emulator takes over.</param>
    public EmulatorProcess(string kind, params int[] devices)
    {
        int state = Libc.Check(Libc.CreateMemoryFile(kind, 0), "create shared memory");
        Libc.Check(Libc.Truncate(state, sizeof(DeviceState)), "size shared memory");
        _state = (DeviceState*)Libc.Map(state, sizeof(DeviceState));
        int[] descriptors = [state, .. devices];
        string[] command = [.. Sandbox.EmulatorCommand, kind, .. descriptors.Select(static number => $"{number}")];
        _process = Process.Start(command[0], command[1..]);
        Array.ForEach(descriptors, Libc.Close);
    }

    public ref DeviceState State => ref *_state;

    public double CpuSeconds => ProcessClock.CpuSeconds(_process.Id);

    public void WaitForExit(TimeSpan timeout) => _process.WaitForExit(timeout);

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        Libc.Unmap(_state, sizeof(DeviceState));
    }
}
