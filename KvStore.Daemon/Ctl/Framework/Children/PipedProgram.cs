using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>A program that kvctl itself needs, such as git. Its input and output go through pipes only.</summary>
internal sealed record PipedProgram(string Location)
{
    private const int LongestCause = 300;

    /// <summary>The runtime reports the end by a signal as this status plus the signal's number.</summary>
    private const int Signalled = 128;

    /// <summary>The time from SIGTERM to SIGKILL, in which rclone removes its incomplete upload.</summary>
    private static readonly TimeSpan s_stopTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The variables of kvctl that the program does not get.</summary>
    public string[] Unset { get; init; } = [];

    /// <summary>Looks only in PATH. The runtime would prefer a file of that name in the working directory.</summary>
    /// <returns>Null if it is not installed.</returns>
    public static PipedProgram? Find(string name)
    {
        try
        {
            var command = new ChildCommand([name]).Checked(Environment.GetEnvironmentVariable);
            return new PipedProgram(Path.GetFullPath(command.Location));
        }
        catch (CannotRunException)
        {
            return null;
        }
    }

    /// <summary>Returns its whole output. A cancellation stops it.</summary>
    /// <exception cref="IOException">It has failed. The message is its first line of errors.</exception>
    public async Task<byte[]> RunAsync(string[] arguments, ReadOnlyMemory<byte> input, CancellationToken cancellation)
    {
        using var output = new MemoryStream();
        string? cause = null;
        var status = await StreamAsync(
            arguments, input, pipe => pipe.CopyToAsync(output, cancellation), line => cause ??= line, cancellation);
        if (status == 0) return output.ToArray();
        cause ??= $"{Location} has ended with status {status}";
        cause = cause[..Math.Min(cause.Length, LongestCause)];
        throw new IOException(KeyText.Display(Encoding.UTF8.GetBytes(cause)));
    }

    /// <summary>Returns its exit status. A cancellation stops it.</summary>
    /// <param name="read">Must read the output to its end.</param>
    /// <param name="onError">Gets each line of errors that is not blank.</param>
    /// <exception cref="IOException">It cannot be started.</exception>
    public async Task<int> StreamAsync(
        string[] arguments, ReadOnlyMemory<byte> input, Func<Stream, Task> read, Action<string> onError,
        CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        using var echo = new TerminalEcho();
        using var process = Start(arguments);
        using var outputPipe = process.StandardOutput.BaseStream;
        using var errorPipe = process.StandardError;
        try
        {
            var writing = WriteAsync(process.StandardInput.BaseStream, input, cancellation);
            var errors = ForwardAsync(errorPipe, onError, cancellation);
            await read(outputPipe).WaitAsync(cancellation);
            await Task.WhenAll(writing, errors, process.WaitForExitAsync(cancellation));
            return process.ExitCode;
        }
        finally
        {
            await StopAsync(process, PosixSignal.SIGTERM);
            await StopAsync(process, PosixSignal.SIGKILL);
            if (cancellation.IsCancellationRequested || process is { HasExited: true, ExitCode: > Signalled })
                echo.Restore();
        }
    }

    private static async Task StopAsync(Process process, PosixSignal signal)
    {
        if (process.HasExited || !process.Signal(signal)) return;
        using var timeout = new CancellationTokenSource(s_stopTimeout);
        await process.WaitForExitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task ForwardAsync(StreamReader pipe, Action<string> onLine, CancellationToken cancellation)
    {
        while (await pipe.ReadLineAsync(cancellation) is { } line)
            if (line.Trim() is { Length: > 0 } text) onLine(text);
    }

    private static async Task WriteAsync(Stream pipe, ReadOnlyMemory<byte> input, CancellationToken cancellation)
    {
        try
        {
            await using (pipe) await pipe.WriteAsync(input, cancellation);
        }
        catch (IOException)
        {
            // The program has ended before its input did. Its exit status and its errors say why.
        }
    }

    private Process Start(string[] arguments)
    {
        try
        {
            return ChildEnvironment.Start(Location, arguments, variables =>
            {
                foreach (var name in Unset) variables.Remove(name);
            });
        }
        catch (Win32Exception failure)
        {
            throw new IOException(failure.Message, failure);
        }
    }
}
