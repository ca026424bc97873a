using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Protocol.Client;

namespace KvStore.Tests.Processes;

/// <summary>The kvd under test: KVD_BINARY, or else out/kvd. Without it, tests of real processes fail instead of being skipped.</summary>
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

            // Recorded nodes need these ports.
            if (port - Releases.RecordedCluster.FirstReleasePort is >= 0 and < 50) continue;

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

            // A link leads to the managed build of `build.sh dev`.
            if (new FileInfo(candidate) is { Exists: true, LinkTarget: null }) return candidate;
        }

        throw new InvalidOperationException("no native out/kvd: run ./build.sh build first, or set KVD_BINARY");
    }
}

/// <summary>Runs the real kvctl.</summary>
internal static class Kvctl
{
    private const string Variable = ConnectionSource.EndpointsVariable;

    public static ProcessResult Run(string endpoints, params string[] arguments) => RunWithInput(endpoints, null, arguments);

    public static ProcessResult RunWithInput(string endpoints, byte[]? input, params string[] arguments) =>
        IsSecret(endpoints) && arguments is ["token" or "cluster", ..] ? RunWithFile(endpoints, input, arguments)
        : (IsSecret(endpoints)
            ? new ProcessRunner(KvdBinary.Ctl, arguments) { Input = input, Variables = { [Variable] = endpoints } }
            : new ProcessRunner(KvdBinary.Ctl, ["--endpoints", endpoints, .. arguments]) { Input = input }).Run();

    /// <summary>Runs `cluster join`, and passes the invitation on standard input.</summary>
    public static ProcessResult Join(string socket, string invitation, params string[] options) =>
        RunWithInput(socket, Encoding.UTF8.GetBytes($"{invitation}\n"), ["cluster", "join", .. options]);

    /// <summary>Returns the words with which a <see cref="BackgroundProcess"/> runs kvctl.</summary>
    public static string[] At(string endpoints) =>
        IsSecret(endpoints) ? [$"{Variable}={endpoints}", "kvctl"] : ["kvctl", "--endpoints", endpoints];

    /// <summary>A local command takes a connection string only from a file.</summary>
    private static ProcessResult RunWithFile(string connection, byte[]? input, string[] arguments)
    {
        var file = System.IO.Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, connection);
            return new ProcessRunner(KvdBinary.Ctl, ["--token-file", file, .. arguments]) { Input = input }.Run();
        }
        finally
        {
            File.Delete(file);
        }
    }

    /// <summary>kvctl takes no connection string as an argument.</summary>
    private static bool IsSecret(string endpoints) =>
        endpoints.Contains(ConnectionString.Scheme, StringComparison.Ordinal);
}
