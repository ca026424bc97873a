using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Commands.Legacy;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Doctor;
using KvStore.Daemon.Hosting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Commands;

/// <summary>`kvd dev`: three (or more) whole nodes in one process, over real sockets, initialised and ready in about a second.</summary>
internal static class DevCommand
{
    /// <summary>All nodes share the descriptors of one process.</summary>
    private const string DevConnections = "1000";

    private const int DevSegmentBytes = 4 << 20;
    private const string TemporaryPrefix = "kvd-dev-";
    private static readonly TimeSpan ReadyWithin = TimeSpan.FromSeconds(20);

    public static int Run(int nodes, string? directory, string listen)
    {
        try
        {
            if (nodes is < 3 or > 100) throw new UsageException($"--nodes {nodes}: a cluster has 3 to 100 nodes");
            if (!HostPort.TryParse(listen, out var first)) throw new UsageException($"--listen {listen} is not HOST:PORT");
            if (!first.IsLoopback)
                throw new UsageException($"--listen {listen}: a development cluster is local only. Use a loopback address, such as 127.0.0.1:{first.Port}");
            if (HttpOf(first, nodes - 1).Port is > ushort.MaxValue and var last)
                throw new UsageException($"--listen {listen}: {nodes} nodes would need ports up to {last}. Use a lower port");
            if (directory == "") throw new UsageException("--data-dir is empty: name a directory, or leave the option out");
            var temporary = directory is null;
            SweepTemporaries();
            directory ??= Directory.CreateTempSubdirectory(TemporaryPrefix + Environment.ProcessId + "-").FullName;
            try
            {
                return RunIn(directory, nodes, first, temporary);
            }
            finally
            {
                if (temporary) Directory.Delete(directory, true);
            }
        }
        catch (AddressException busy) when (busy.Cause is not null)
        {
            return DaemonCommands.ExitCodeOf(
                new AddressException(busy.Cause, "--listen sets the address of the first node, and all other ports follow from it"));
        }
        catch (Exception failure)
        {
            return DaemonCommands.ExitCodeOf(failure);
        }
    }

    private static int RunIn(string directory, int nodes, HostPort first, bool temporary)
    {
        using var host = ServiceHost.Build(LogLevel.Warning);
        var log = host.Services.GetRequiredService<ILoggerFactory>().CreateLogger("kvd");
        var failure = new FailureLatch(log, host.Services.GetRequiredService<IHostApplicationLifetime>());
        var running = new List<NodeHost>();
        try
        {
            var configs = Enumerable.Range(0, nodes).Select(i => ConfigOf(directory, i, first)).ToList();
            foreach (var config in configs) ConvertCommand.RequireCurrentFormat(config.DataDirectory);
            RequireMembers(directory, configs);
            foreach (var config in configs)
            {
                running.Add(new NodeHost(config, OptionsOf(config, nodes), log, failure.Report));
                running[^1].Start();
            }

            var endpoints = configs.Select(config => $"{config.Listen}").ToArray();
            Form([.. configs.Select(config => config.LocalSocket)]).GetAwaiter().GetResult();
            AwaitPrimaries(endpoints).GetAwaiter().GetResult();
            Announce(directory, endpoints, first, temporary);
            host.Start();
            host.WaitForShutdown();
            if (failure.Cause is { } cause) return DaemonCommands.ExitCodeOf(cause);
            Console.Out.WriteLine("stopping");
            return 0;
        }
        finally
        {
            foreach (var node in running) node.Dispose();
        }
    }

    /// <summary>
    /// Checks that the nodes match an existing cluster in the directory. Extra nodes would belong to no cluster, and missing ones would lack data.
    /// </summary>
    /// <exception cref="UsageException">These are not its members.</exception>
    internal static void RequireMembers(string directory, IReadOnlyList<KvdConfig> nodes)
    {
        var existing = nodes.Select(node => ClusterFile.Read(new OsFileSystem(), node.DataDirectory)).FirstOrDefault(file => file is not null);
        if (existing is not { Topology.Members: var members }) return;
        if (members.Select(member => member.Name).ToHashSet().SetEquals(nodes.Select(node => node.NodeName))) return;
        throw new UsageException(
            $"--nodes {nodes.Count}: the cluster in {directory} consists of {string.Join(", ", members.Select(member => member.Name))}. "
            + "Start the same number of nodes, or use another --data-dir");
    }

    internal static KvdConfig ConfigOf(string directory, int number, HostPort first) => KvdConfig.Load(new ConfigSources
    {
        File = "/dev/null",
        Environment = new Dictionary<string, string> { [Settings.MaxConnections.EnvironmentVariable] = DevConnections },
        Flags =
        [
            new("--name", $"n{number + 1}"), new("--data-dir", Path.Combine(directory, $"n{number + 1}")),
            new("--listen", AddressOf(first, number).ToString()), new("--http", HttpOf(first, number).ToString()),
        ],
    });

    private static HostPort AddressOf(HostPort first, int number) => first with { Port = first.Port + (10 * number) };

    private static HostPort HttpOf(HostPort first, int number) => first with { Port = AddressOf(first, number).Port + 1 };

    /// <summary>The nodes share this process and this disk: so they share the budgets.</summary>
    private static NodeOptions OptionsOf(KvdConfig config, int nodes)
    {
        var options = RunCommand.OptionsOf(config);
        return options with
        {
            Shards = EventLoops.CountFor(Environment.ProcessorCount / nodes),
            MemTableBytes = options.MemTableBytes / nodes,
            BlockCacheBytes = options.BlockCacheBytes / nodes,
            WalRetentionBytes = options.WalRetentionBytes / nodes,
            WalSegmentBytes = DevSegmentBytes,
        };
    }

    /// <summary>Bootstraps the cluster as an operator would, with init on one node and join on the others. If that was done before, nothing changes.</summary>
    private static async Task Form(IReadOnlyList<string> sockets)
    {
        var invitation = "";
        foreach (var socket in sockets)
        {
            await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [socket], CoordinatorOnly = true, Name = "kvd dev" });
            if ((await client.Admin.StatusAsync(socket)).State != NodeState.NotInitialized) return;
            if (invitation.Length > 0) await client.Admin.JoinAsync(new JoinRequest { Invitation = invitation });
            else invitation = (await client.Admin.InitAsync(new InitRequest { Size = (ushort)sockets.Count })).Invitation;
        }
    }

    /// <summary>Waits until every partition has a primary. Leaves no record behind.</summary>
    private static async Task AwaitPrimaries(string[] endpoints)
    {
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = endpoints, Name = "kvd dev", Timeout = ReadyWithin });
        var key = "hello"u8.ToArray();
        var deadline = DateTime.UtcNow + ReadyWithin;
        while (true)
        {
            try
            {
                await client.GetAsync(key, ReadOptions.Quorum);
                var topology = await client.Admin.TopologyAsync();
                if (topology.Leaders.All(l => l != 0)) return;
            }
            catch (KvException e) when ((e.Retryable || e.Code == KvError.DeadlineExceeded) && DateTime.UtcNow < deadline)
            {
                // The first elections are in progress.
            }

            if (DateTime.UtcNow >= deadline) throw new TimeoutException($"some partitions still have no primary after {ReadyWithin.TotalSeconds} s");
        }
    }

    private static void Announce(string directory, string[] endpoints, HostPort first, bool temporary)
    {
        var text = new StringBuilder();
        text.AppendLine($"kvd {BuildInfo.Version}: {endpoints.Length} nodes, ready");
        for (var i = 0; i < endpoints.Length; i++)
            text.AppendLine($"  n{i + 1}  {endpoints[i]}  http://{HttpOf(first, i)}/");
        var warning = IsMemory(directory) ? "; NOT DURABLE: this is an in-memory file system" : "";
        text.AppendLine($"  data in {directory}{(temporary ? ", removed at exit" : "")}{warning}");
        var option = endpoints[0] == OwnNode.Endpoint() ? "" : $" --endpoints {endpoints[0]}";
        text.AppendLine($"try:  kvctl{option} put hello world && kvctl{option} get hello");
        text.AppendLine("stop: Ctrl-C");
        Console.Out.Write(text);
        Console.Out.Flush();
    }

    private static bool IsMemory(string directory) => HostFacts.FileSystemOf(directory, InputFile.ReadLines("/proc/mounts")) is "tmpfs" or "ramfs";

    /// <summary>Directories of runs that were killed, whose process is gone.</summary>
    private static void SweepTemporaries()
    {
        foreach (var directory in Directory.EnumerateDirectories(Path.GetTempPath(), TemporaryPrefix + "*"))
        {
            var parts = Path.GetFileName(directory)[TemporaryPrefix.Length..].Split('-');
            if (!int.TryParse(parts[0], out var pid) || Directory.Exists($"/proc/{pid}")) continue;
            try
            {
                Directory.Delete(directory, true);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The directory belongs to another user.
            }
        }
    }
}
