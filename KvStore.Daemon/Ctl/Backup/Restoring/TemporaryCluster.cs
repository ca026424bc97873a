using System.ComponentModel;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Health;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Backup.Restoring;

/// <summary>
/// Three kvd processes on loopback, with a random secret and a private directory. `kvd dev` would not do, because every user of the host can read its data.
/// </summary>
internal sealed class TemporaryCluster(string parent) : IDisposable
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(100);

    private readonly string _directory = Path.Combine(Path.GetFullPath(parent), $"kvd-drill-{Path.GetRandomFileName()}");
    private readonly List<(Process Process, Task<string> LastLine)> _nodes = [];

    /// <summary>Starts the nodes, and returns a context for them when they are healthy.</summary>
    /// <exception cref="IOException">A node cannot be started.</exception>
    public async Task<CtlContext> StartAsync(CtlContext context)
    {
        Directory.CreateDirectory(_directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        var secret = Path.Combine(_directory, SecretFile.CredentialName);
        await File.WriteAllTextAsync(secret, SecretFile.TextOf(SecretFile.Draw()), context.Interrupted);
        File.SetUnixFileMode(secret, UnixFileMode.UserRead);
        var addresses = FreeAddresses(2 * Limits.Replicas);
        for (var i = 0; i < Limits.Replicas; i++) Start($"n{i + 1}", addresses[i], addresses[Limits.Replicas + i], addresses[..Limits.Replicas], secret);

        var temporary = context.At(Path.Combine(_directory, "n1", "kvd.sock"));
        for (var start = Stopwatch.GetTimestamp(); ; await Task.Delay(s_pause, context.Interrupted))
        {
            foreach (var (process, lastLine) in _nodes)
                if (process.HasExited) throw new IOException($"a node of the temporary cluster has exited: {await lastLine}");
            if (await ProblemAsync(temporary) is not { } problem) return temporary;
            if (Stopwatch.GetElapsedTime(start) > s_timeout) throw new IOException($"the temporary cluster has not started: {problem}");
        }
    }

    public void Dispose()
    {
        foreach (var (process, _) in _nodes)
        {
            process.Kill();
            process.WaitForExit(s_timeout);
            process.Dispose();
        }

        if (Directory.Exists(_directory)) Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Returns why the cluster takes no writes yet, or null.</summary>
    private static async Task<string?> ProblemAsync(CtlContext temporary)
    {
        try
        {
            await using var client = await temporary.ConnectAsync();
            var health = await ClusterSurvey.AskAsync(client, temporary);
            return health.Level == HealthLevel.Critical ? health.Sentence : null;
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            return e.Message;
        }
    }

    private static string[] FreeAddresses(int count)
    {
        var sockets = Enumerable.Range(0, count).Select(_ => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)).ToList();
        foreach (var socket in sockets) socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        string[] addresses = [.. sockets.Select(socket => $"{socket.LocalEndPoint}")];
        foreach (var socket in sockets) socket.Dispose();
        return addresses;
    }

    private static async Task<string> LastLineAsync(StreamReader log)
    {
        var last = "";
        while (await log.ReadLineAsync() is { } line) last = line;
        return last;
    }

    /// <summary>The node gets an environment of its own, because the settings and the socket of this host's service must not apply to it.</summary>
    private void Start(string name, string listen, string http, string[] members, string secret)
    {
        var beside = Path.Combine(Path.GetDirectoryName(Environment.ProcessPath) ?? "", "kvd");
        string[] arguments =
            ["run", "--config", "/dev/null", "--name", name, "--data-dir", Path.Combine(_directory, name), "--listen", listen, "--http", http];
        try
        {
            var process = ChildEnvironment.Start(File.Exists(beside) ? beside : "kvd", arguments, Configure);
            _ = LastLineAsync(process.StandardOutput);
            _nodes.Add((process, LastLineAsync(process.StandardError)));
        }
        catch (Win32Exception e)
        {
            throw new IOException($"cannot run kvd, which must be beside kvctl or in PATH: {e.Message}", e);
        }

        void Configure(IDictionary<string, string?> variables)
        {
            foreach (var other in variables.Keys.Except(["PATH", "DOTNET_ROOT"]).ToList()) variables.Remove(other);
            variables[Settings.Members.EnvironmentVariable] = string.Join(',', members);
            variables[Settings.SecretFile.EnvironmentVariable] = secret;
            variables[Settings.Partitions.EnvironmentVariable] = $"{Limits.MinPartitions}";
            variables[Settings.MemTable.EnvironmentVariable] = "16MiB";
            variables[Settings.BlockCache.EnvironmentVariable] = "16MiB";
            variables[Settings.WalSegment.EnvironmentVariable] = "4MiB";
            variables[Settings.WalRetention.EnvironmentVariable] = "128MiB";
        }
    }
}
