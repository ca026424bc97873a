using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>Reaches the HTTP API and the etcd listener of a cluster.</summary>
internal static class ListenerClients
{
    extension(KvdCluster cluster)
    {
        public int[] ApiPorts => [.. cluster.Nodes.Select(node => node.ApiPort!.Value)];

        public int[] EtcdPorts => [.. cluster.Nodes.Select(node => node.EtcdPort!.Value)];

        public string EtcdUrl(int node, string scheme = "http") => $"{scheme}://127.0.0.1:{cluster.Nodes[node].EtcdPort}";

        public EtcdClient Etcd(int node = 0) => new(cluster.EtcdUrl(node));

        /// <summary>Runs a script of the docs as on the host of the first node, and returns its output.</summary>
        /// <remarks>It has only the variables of a fresh login, so the docs must set each other one.</remarks>
        public string RunAsOperator(string directory, string script)
        {
            var host = $$"""sudo() { "$@"; }; kvctl() { command kvctl --endpoints '{{cluster.Nodes[0].LocalSocket}}' "$@"; }; cd '{{directory}}'""";
            const string login = """
                exec env -i PATH="$PATH" DOTNET_ROOT="$DOTNET_ROOT" LANG=C.UTF-8 HOME="$0" bash -eo pipefail -c "$1"
                """;
            using var shell = new BackgroundProcess("bash", "-c", login, directory, $"{host}\n{script}");
            var result = shell.End();
            result.ExitCode.ShouldBe(0, result.ToString());
            return result.Out.Trim();
        }

        /// <summary>Returns the node that is the primary of etcd's keys.</summary>
        public async Task<int> EtcdPrimaryAsync(string? token = null)
        {
            var node = -1;
            await Eventually.HoldsAsync(async () =>
            {
                using var etcd = cluster.Etcd(node = (node + 1) % cluster.Nodes.Count);
                etcd.Token = token;
                var status = etcd.CallAsync<StatusResponse>("Maintenance/Status", new EmptyRequest());
                return await EtcdClient.SucceedsAsync(status) && (await status).Leader == (await status).Header.MemberId;
            });
            return node;
        }

        /// <summary>Creates a token, and returns its secret.</summary>
        public string Secret(params string[] words) =>
            Convert.ToHexStringLower(ConnectionString.Parse(cluster.OutputOf(["token", "create", .. words])).Credentials.Secret.Span);

        public ApiClient Client(int node = 0, string? secret = null) => new($"http://127.0.0.1:{cluster.Nodes[node].ApiPort}", secret);

        /// <summary>Returns when some node holds the poll of a watch, or when none does.</summary>
        public Task AwaitWatchersAsync(bool any) => Eventually.HoldsAsync(async () =>
            (await Task.WhenAll(cluster.Nodes.Where(node => node.IsRunning).Select(node => node.MetricAsync("kvd_watchers")))).Sum() > 0 == any);
    }
}
