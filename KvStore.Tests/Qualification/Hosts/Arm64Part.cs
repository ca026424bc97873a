using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Qualification.Hosts;

/// <summary>
/// The arm64 programs under qemu-user, in a secured cluster with two x86-64 nodes. The emulator keeps the host's strong
/// memory order, so this finds no missing barrier.
/// </summary>
internal sealed class Arm64Part : IPart
{
    private const string Token = "writer";

    public TimeSpan TimeLimit => TimeSpan.FromMinutes(20);

    public async Task RunAsync(Checks checks, string directory, CancellationToken stop)
    {
        // With small memtables, both architectures write tables.
        var variables = new Dictionary<string, string> { ["KVD_STORAGE__MEMTABLE"] = "1MiB" };
        using var cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true, Variables = variables });
        var connection = cluster.OutputOf("token", "create", Token, "--role", "write", "--timeout", "1m", "--all-keys");
        var writes = new AcknowledgedWrites(checks, connection, valueBytes: 4_000, stop);
        var steps = new Steps(checks, cluster, connection, writes);
        var arm = new Programs("arm64", Emulated(directory, "kvd"), Emulated(directory, "kvctl"));
        var x86 = new Programs("x86-64", KvdBinary.Path, KvdBinary.Ctl);

        await steps.MoveDirectoryAsync(x86, arm);
        await steps.LeadAsync();
        await steps.UseListenersAsync();
        await steps.KillAsync();
        foreach (var (writer, reader) in new[] { (arm, x86), (x86, arm) })
        {
            steps.ExchangeValues(writer, reader);
            await steps.ExchangeSnapshotAsync(writer, reader);
        }

        writes.CheckScrub("a scrub finds equal replicas on both architectures", cluster["n2"].LocalSocket);
        await steps.MoveDirectoryAsync(arm, x86);
        checks.Summary = $"{writes.Count} acknowledged writes in a mixed cluster";
    }

    /// <summary>Returns a script that runs a program of prepare.sh on the processor of common arm64 servers.</summary>
    private static string Emulated(string directory, string name)
    {
        var prepared = Path.Combine(SourceFiles.Root, "out/qualify/arm64");
        var script = Path.Combine(directory, name);
        File.WriteAllText(script, $"""
            #!/bin/sh
            exec qemu-aarch64 -cpu neoverse-n1 -L '{prepared}/libraries' '{prepared}/programs/{name}' "$@"
            """);
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return script;
    }

    private sealed record Programs(string Name, string Daemon, string Client)
    {
        public string Kvctl(string endpoints, params string[] words) =>
            new ProcessRunner(Client, [.. words, "--timeout", "1m"]) { Variables = { ["KVCTL_ENDPOINTS"] = endpoints } }
                .Output();

        public void Put(string endpoints, string key, string file, string mode) =>
            new ProcessRunner("sh", ["-c", "exec \"$@\" < \"$0\"", file, Client, "put", key, "-", mode, "--timeout=1m"])
            {
                Variables = { ["KVCTL_ENDPOINTS"] = endpoints },
            }.Output();
    }

    private sealed class Steps(Checks checks, KvdCluster cluster, string connection, AcknowledgedWrites writes)
    {
        /// <summary>The node that changes its architecture.</summary>
        private KvdProcess Node => cluster["n1"];

        /// <summary>The other nodes are down, so they cannot replace what the node fails to read.</summary>
        public async Task MoveDirectoryAsync(Programs from, Programs to)
        {
            var older = Tables();
            await writes.WriteAsync(600);
            Eventually.Holds(() => Tables().Except(older).Any(), what: $"{from.Name} writes a table");
            await writes.CheckReplicaAsync($"{from.Name} stores the writes", Node.Endpoint);
            checks.Check($"{from.Name} stops cleanly", Node.Stop() == 0, Node.Log);
            foreach (var other in cluster.Nodes.Skip(1)) other.Kill();
            Node.Program = to.Daemon;
            Node.Start();
            await writes.CheckReplicaAsync($"{to.Name} alone reads a data directory of {from.Name}", Node.Endpoint);
            KvdProcess.Start(cluster.Nodes.Skip(1));
            cluster.WaitUntilWritable();

            string[] Tables() => Directory.GetFiles(Path.Combine(Node.DataDirectory, "store"), "*.sst");
        }

        public async Task LeadAsync()
        {
            var loops = new ProcessRunner("sh", "-c", HostSize.CountLoops($"{Node.Id}")).Output().Trim();
            checks.Check($"arm64 runs {HostSize.Of(1).Loops} event loops", loops == $"{HostSize.Of(1).Loops}", loops);

            // A handover from the first node may reach the second after its drain has ended.
            await Eventually.HoldsAsync(async () =>
            {
                foreach (var other in cluster.Nodes.Skip(1))
                    KvdCluster.Retry(() => other.LocalSocket, "node", "drain", other.Name);
                return await writes.WriteAsync(100) is ["n1"];
            }, what: "only n1 leads");
            var primaries = await writes.WriteAsync(200);
            checks.Check("arm64 orders all writes as the primary", primaries is ["n1"], string.Join(' ', primaries));
            await writes.CheckReplicaAsync("x86-64 replicates from arm64", cluster["n2"].Endpoint);
        }

        public async Task UseListenersAsync()
        {
            var secret = Convert.ToHexStringLower(ConnectionString.Parse(connection).Credentials.Secret.Span);
            foreach (var (writer, reader, claim) in new[] { (0, 1, "takes a write"), (1, 0, "serves a read") })
            {
                var value = RandomNumberGenerator.GetHexString(50_000);
                using ApiClient putter = Api(writer), getter = Api(reader);
                await putter.SendAsync("PUT /v1/keys/http", value);
                var reply = await getter.SendAsync("GET /v1/keys/http");
                checks.Check($"the HTTP API of arm64 {claim} over TLS", reply.Text == value, $"status {reply.Status}");

                using EtcdClient source = await EtcdAsync(writer), target = await EtcdAsync(reader);
                await source.PutAsync("key", value);
                checks.Check($"the etcd listener of arm64 {claim} over TLS", await target.GetAsync("key") == value);
            }

            checks.Check("arm64 serves metrics", await Node.MetricAsync("kvd_wal_fsync_duration_seconds_count") > 0);

            ApiClient Api(int node) => new($"https://localhost:{cluster.ApiPorts[node]}", secret, Tls());

            Task<EtcdClient> EtcdAsync(int node) =>
                new EtcdClient(cluster.EtcdUrl(node, "https"), Tls()).LogInAsync(Token, secret);
        }

        public void ExchangeValues(Programs writer, Programs reader)
        {
            foreach (var (bytes, mode) in new[] { (13, "--fast"), (4_000_001, "--strong") })
            {
                // Half of the value can be compressed.
                var value = RandomNumberGenerator.GetHexString(bytes / 2).PadRight(bytes, 'v');
                var key = $"{AcknowledgedWrites.Prefix}{writer.Name}/{bytes}";
                File.WriteAllText(cluster.PathOf("value"), value);
                writer.Put(connection, key, cluster.PathOf("value"), mode);
                writes.Add(key, Encoding.UTF8.GetBytes(value));
                var read = reader.Kvctl(connection, "get", key, "--quorum", "--raw");
                checks.Check($"kvctl of {reader.Name} reads {bytes} bytes from that of {writer.Name}", read == value);
            }
        }

        public async Task ExchangeSnapshotAsync(Programs writer, Programs reader)
        {
            var (socket, file) = (Node.LocalSocket, cluster.PathOf($"{writer.Name}.snapshot"));
            writer.Kvctl(socket, "snapshot", "save", file);
            writes.CheckExport(
                $"{reader.Name} reads a snapshot of {writer.Name}",
                reader.Kvctl(socket, "snapshot", "export", file, AcknowledgedWrites.Prefix));
            var prefix = $"{AcknowledgedWrites.Prefix}{writer.Name}/";
            writer.Kvctl(socket, "delete", "--prefix", prefix, "--yes");
            Eventually.Holds(() => cluster.Operate("scan", prefix, "--count", "--nearest"), scan => scan.Out == "0\n");
            reader.Kvctl(socket, "snapshot", "restore", file, "--merge", "--prefix", prefix);
            await writes.CheckReplicaAsync($"{reader.Name} restores deleted keys from it", Node.Endpoint);
        }

        /// <summary>n2 misses the writes, and n3 stays down after them. So only the killed node has them.</summary>
        public async Task KillAsync()
        {
            cluster["n2"].Kill();
            await writes.WriteAsync(200, fault: Node.Kill);
            cluster["n3"].Kill();
            var offset = Node.Log.Length;
            KvdProcess.Start([Node, cluster["n2"]]);
            var log = Node.Log[offset..];
            checks.Check("arm64 replays its WAL after a kill", Regex.IsMatch(log, "log replayed: [1-9]"), log);
            await writes.CheckReplicaAsync("arm64 has kept all writes in the kill", Node.Endpoint);
            cluster["n3"].Start();
            cluster.WaitUntilWritable();
        }

        private SocketsHttpHandler Tls()
        {
            var policy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
            };
            policy.CustomTrustStore.ImportFromPem(Kvctl.Run(cluster["n2"].LocalSocket, "cluster", "ca").Out);
            return new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = policy } };
        }
    }
}
