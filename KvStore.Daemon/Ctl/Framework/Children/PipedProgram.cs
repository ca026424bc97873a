using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Ctl.Framework.Children;

/// <summary>A program that kvctl itself needs, such as git. Its input and output go through pipes only.</summary>
internal sealed record PipedProgram(string Location)
{
    private const int LongestCause = 300;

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

    /// <summary>Returns its whole output. A cancellation kills it.</summary>
    /// <exception cref="IOException">It has failed. The message is its first line of errors.</exception>
    public async Task<byte[]> RunAsync(string[] arguments, ReadOnlyMemory<byte> input, CancellationToken cancellation)
    {
        using var process = Start(arguments);
        using var output = new MemoryStream();
        using var outputPipe = process.StandardOutput.BaseStream;
        using var errorPipe = process.StandardError;
        var errors = errorPipe.ReadToEndAsync(cancellation);
        try
        {
            await Task.WhenAll(
                WriteAsync(process.StandardInput.BaseStream, input, cancellation),
                outputPipe.CopyToAsync(output, cancellation), errors, process.WaitForExitAsync(cancellation));
        }
        finally
        {
            process.Kill();
        }

        if (process.ExitCode == 0) return output.ToArray();
        var line = (await errors).Trim().Split('\n')[0];
        var cause = line.Length > 0 ? line : $"{Location} has ended with status {process.ExitCode}";
        cause = cause[..Math.Min(cause.Length, LongestCause)];
        throw new IOException(KeyText.Display(Encoding.UTF8.GetBytes(cause)));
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
        var start = new ProcessStartInfo(Location, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var name in Unset) start.Environment.Remove(name);
        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception failure)
        {
            throw new IOException(failure.Message, failure);
        }
    }
}
