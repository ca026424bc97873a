using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using NUnit.Framework;

namespace KvStore.Tests.Processes;

/// <summary>The AOT binary that `./build.sh build` made. Without it, tests of real processes fail instead of being skipped.</summary>
internal static class KvdBinary
{
    // These ports are below the ephemeral range (/proc/sys/net/ipv4/ip_local_port_range), which begins at 32768.
    private const int MinPort = 20_000;
    private const int MaxPort = 32_000;

    // Concurrent test runs begin at different ports.
    private static int _ports = Environment.ProcessId * 251;

    public static string Path { get; } = Find();

    public static string Ctl { get; } = System.IO.Path.Combine(System.IO.Path.GetDirectoryName(Path)!, "kvctl");

    /// <summary>
    /// Returns a loopback port that is free now, and that this method has not returned before. A node binds it later, and again after a kill. So it must
    /// not be an ephemeral port, which the kernel could give to another socket in between.
    /// </summary>
    public static int FreePort()
    {
        for (var tries = 0; tries < MaxPort - MinPort; tries++)
        {
            var port = MinPort + (int)((uint)Interlocked.Increment(ref _ports) % (MaxPort - MinPort));

            // The probe only binds. If it listened, a child that another test has just forked would keep the port busy until its exec.
            using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            try
            {
                probe.Bind(new IPEndPoint(IPAddress.Loopback, port));
                return port;
            }
            catch (SocketException)
            {
                // The port is in use.
            }
        }

        throw new InvalidOperationException($"no port from {MinPort} to {MaxPort} is free");
    }

    private static string Find()
    {
        if (Environment.GetEnvironmentVariable("KVD_BINARY") is { Length: > 0 } named) return named;
        for (var directory = new DirectoryInfo(AppContext.BaseDirectory); directory is not null; directory = directory.Parent)
        {
            var candidate = System.IO.Path.Combine(directory.FullName, "out", "kvd");
            if (File.Exists(candidate)) return candidate;
        }

        throw new InvalidOperationException("no out/kvd: run ./build.sh build first, or set KVD_BINARY");
    }
}

/// <summary>The result of one run of kvctl.</summary>
internal sealed record CtlResult(int ExitCode, string Out, string Error)
{
    public JsonElement Json => Parsed(Out);

    /// <summary>The last JSON document. Long-running commands print others before it.</summary>
    public JsonElement Last => Parsed(Out.TrimEnd('\n').Split('\n')[^1]);

    private static JsonElement Parsed(string text)
    {
        using var document = JsonDocument.Parse(text);
        return document.RootElement.Clone();
    }

    public override string ToString() => $"exit {ExitCode}\nstdout: {Out}\nstderr: {Error}";
}

/// <summary>Runs the real kvctl.</summary>
internal static class Kvctl
{
    public static CtlResult Run(string endpoints, params string[] arguments) => RunWithInput(endpoints, null, arguments);

    public static CtlResult RunWithInput(string endpoints, byte[]? input, params string[] arguments)
    {
        var start = new ProcessStartInfo(KvdBinary.Ctl)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
            StandardOutputEncoding = Encoding.UTF8,
        };
        foreach (var argument in (string[])["--endpoints", endpoints, .. arguments]) start.ArgumentList.Add(argument);
        using var process = Process.Start(start)!;
        var error = process.StandardError.ReadToEndAsync();
        if (input is not null) process.StandardInput.BaseStream.Write(input);
        process.StandardInput.Close();
        var output = process.StandardOutput.ReadToEnd();
        if (!process.WaitForExit(60_000))
        {
            process.Kill();
            Assert.Fail($"kvctl {string.Join(' ', arguments)} did not end within 60 s");
        }

        return new CtlResult(process.ExitCode, output, error.Result);
    }
}
