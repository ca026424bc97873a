using KvStore.Protocol.Client;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Qualification.Clients;

/// <summary>Lets kvctl, etcdctl and Python programs reach a secured cluster with the token `app`.</summary>
internal sealed class ClientAccess
{
    public const string Token = "app";

    private readonly string[] _variables;

    public ClientAccess(KvdCluster cluster, string connection)
    {
        var authority = cluster.PathOf("ca.pem");
        File.WriteAllText(authority, cluster.Done("cluster", "ca").Out);
        var secret = Convert.ToHexStringLower(ConnectionString.Parse(connection).Credentials.Secret.Span);
        _variables =
        [
            $"KVCTL_ENDPOINTS={connection}", $"API_URLS={Urls(cluster.ApiPorts)}", $"CA_FILE={authority}",
            $"ETCDCTL_ENDPOINTS={Urls(cluster.EtcdPorts)}", $"ETCDCTL_CACERT={authority}",
            $"ETCDCTL_USER={Token}:{secret}", "ETCDCTL_DIAL_TIMEOUT=20s",
            $"PYTHONPATH={SourceFiles.Root}/packaging/clients", "PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1",
        ];
    }

    /// <summary>Returns the command that runs a script in the folder of the qualification.</summary>
    public static string[] Python(string script) =>
        ["python3", $"{SourceFiles.Root}/KvStore.Tests/Qualification/{script}"];

    public BackgroundProcess Start(params string[] command) => new([.. _variables, .. command]);

    public ProcessResult Run(params string[] command) => new ProcessRunner("env", [.. _variables, .. command]).Run();

    private static string Urls(int[] ports) => string.Join(',', ports.Select(port => $"https://127.0.0.1:{port}"));
}
