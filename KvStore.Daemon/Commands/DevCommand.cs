using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Input;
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

    public static int Run(int nodes, string? directory, string listen, bool isInsecure, bool json, bool hasEtcd = false)
    {
        try
        {
            if (nodes is < 3 or > 100) throw new UsageException($"--nodes {nodes}: a cluster has 3 to 100 nodes");
            var first = DevPorts.FirstOf(listen, nodes, isInsecure);
            if (directory == "") throw new UsageException("--data-dir is empty: name a directory, or leave the option out");
            var temporary = directory is null;
            SweepTemporaries();
            directory ??= Directory.CreateTempSubdirectory(TemporaryPrefix + Environment.ProcessId + "-").FullName;
            try
            {
                return RunIn(directory, nodes, first, temporary, json, hasEtcd);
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

    private static int RunIn(string directory, int nodes, HostPort first, bool temporary, bool json, bool hasEtcd)
    {
        using var ports = new DevPorts(first);
        using var host = ServiceHost.Build(LogLevel.Warning);
        var log = host.Services.GetRequiredService<ILoggerFactory>().CreateLogger("kvd");
        var failure = new FailureLatch(log, host.Services.GetRequiredService<IHostApplicationLifetime>());
        var running = new List<NodeHost>();
        try
        {
            foreach (var name in NamesOf(nodes)) ConvertCommand.RequireCurrentFormat(Path.GetFullPath(Path.Combine(directory, name)));
            var known = MembersIn(directory, nodes);
            var configs = NamesOf(nodes)
                .Select((name, i) => ConfigOf(
                    directory, name, ports.Of(i, known.FirstOrDefault(m => m.Name == name)?.Address), hasEtcd ? ports.EtcdOf(i) : null))
                .ToList();
            foreach (var config in configs)
            {
                running.Add(new NodeHost(config, OptionsOf(config, nodes), log, failure.Report));
                running[^1].Start();
            }

            var endpoints = configs.Select(config => $"{config.Advertise}").ToArray();
            Form([.. configs.Select(config => config.LocalSocket)]).GetAwaiter().GetResult();
            AwaitPrimaries(endpoints, isNew: known.Count == 0).GetAwaiter().GetResult();

            // A fixture may send SIGTERM as soon as it has read the line, so the handler comes first.
            host.Start();
            Console.Out.Write(json ? DevDocument.Json(directory, configs) : DevDocument.Text(directory, configs, temporary));
            Console.Out.Flush();
            host.WaitForShutdown();
            if (failure.Cause is { } cause) return DaemonCommands.ExitCodeOf(cause);
            if (!json) Console.Out.WriteLine("stopping");
            return 0;
        }
        finally
        {
            foreach (var node in running) node.Dispose();
        }
    }

    /// <summary>
    /// Returns the members of the cluster in the directory, or none. They must match the nodes: extra nodes would belong to no cluster, and missing ones would
    /// lack data.
    /// </summary>
    /// <exception cref="UsageException">These are not its members.</exception>
    internal static IReadOnlyList<ClusterMember> MembersIn(string directory, int nodes)
    {
        var existing = NamesOf(nodes)
            .Select(name => ClusterFile.Read(new OsFileSystem(), Path.Combine(directory, name))).FirstOrDefault(file => file is not null);
        if (existing is not { Topology.Members: var members }) return [];
        if (members.Select(member => member.Name).ToHashSet().SetEquals(NamesOf(nodes))) return members;
        throw new UsageException(
            $"--nodes {nodes}: the cluster in {directory} consists of {string.Join(", ", members.Select(member => member.Name))}. "
            + "Start the same number of nodes, or use another --data-dir");
    }

    private static IEnumerable<string> NamesOf(int nodes) => Enumerable.Range(1, nodes).Select(number => $"n{number}");

    private static KvdConfig ConfigOf(string directory, string name, (HostPort Listen, HostPort Http, HostPort Api) ports, HostPort? etcd) =>
        KvdConfig.Load(new ConfigSources
        {
            File = "/dev/null",
            Environment = new Dictionary<string, string>
            {
                [Settings.MaxConnections.EnvironmentVariable] = DevConnections,
                [Settings.Insecure.EnvironmentVariable] = ports.Listen.IsLoopback ? "false" : "true",
                [Settings.Snapshots.EnvironmentVariable] = Settings.NoSnapshots,
                [Settings.Etcd.EnvironmentVariable] = $"{etcd}",
                [Settings.OtlpEndpoint.EnvironmentVariable] = Environment.GetEnvironmentVariable(Settings.OtlpEndpoint.EnvironmentVariable) ?? "",
            },
            Flags =
            [
                new("--name", name), new("--data-dir", Path.Combine(directory, name)), new("--advertise", $"{DevPorts.LocalOf(ports.Listen)}"),
                new("--listen", $"{ports.Listen}"), new("--http", $"{ports.Http}"), new("--api", $"{ports.Api}"),
            ],
        });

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
    /// <param name="isNew">A new cluster gets a history for the prefix of the manual's examples.</param>
    private static async Task AwaitPrimaries(string[] endpoints, bool isNew)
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
                if (topology.Leaders.All(l => l != 0)) break;
            }
            catch (KvException e) when ((e.Retryable || e.Code == KvError.DeadlineExceeded) && DateTime.UtcNow < deadline)
            {
                // The first elections are in progress.
            }

            if (DateTime.UtcNow >= deadline) throw new TimeoutException($"some partitions still have no primary after {ReadyWithin.TotalSeconds} s");
        }

        var example = "{shop}/"u8.ToArray();
        if (isNew) await PolicySurvey.ChangeAsync(client, new ChangeRequest.EnableHistory(example), example, ReadyWithin, default);
    }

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
