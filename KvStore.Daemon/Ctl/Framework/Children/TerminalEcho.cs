using System.Runtime.InteropServices;
using KvStore.Daemon.Config;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>The terminal's settings before a child starts. A child that dies at a prompt leaves the echo off.</summary>
internal sealed partial class TerminalEcho : IDisposable
{
    private const string Library = "libc.so.6";

    /// <summary>The size of struct termios in words, the index of its c_lflag, and the bit ECHO.</summary>
    private const int Words = 15, LocalFlags = 3, Echo = 8;

    /// <summary>TCSAFLUSH, so that the shell does not get the half-typed passphrase.</summary>
    private const int DiscardInput = 2;

    private readonly SafeFileHandle _terminal =
        new(Libc.Open("/dev/tty", ProcessSyscalls.CloseOnExec | ProcessSyscalls.NonBlocking), ownsHandle: true);

    private readonly int[] _before = new int[Words];

    public TerminalEcho() => _ = GetSettings(_terminal, _before);

    /// <summary>Does nothing in the background, where the settings are those of another job.</summary>
    public void Restore()
    {
        if ((_before[LocalFlags] & Echo) == 0 || !ProcessStatus.Own.IsInForeground) return;
        Span<int> now = stackalloc int[Words];
        if (GetSettings(_terminal, now) == 0 && (now[LocalFlags] & Echo) == 0)
            _ = SetSettings(_terminal, DiscardInput, _before);
    }

    public void Dispose() => _terminal.Dispose();

    [LibraryImport(Library, EntryPoint = "tcgetattr")]
    private static partial int GetSettings(SafeHandle terminal, Span<int> settings);

    [LibraryImport(Library, EntryPoint = "tcsetattr")]
    private static partial int SetSettings(SafeHandle terminal, int when, ReadOnlySpan<int> settings);
}
