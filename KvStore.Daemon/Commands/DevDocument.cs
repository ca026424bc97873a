using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;

namespace KvStore.Daemon.Commands;

/// <summary>What `kvd dev` prints when its cluster is ready.</summary>
internal static class DevDocument
{
    public const string Schema = "kvd.dev/1";

    public static string Json(string directory, IReadOnlyList<KvdConfig> nodes)
    {
        using var document = new DocumentWriter(Schema, ok: true)
            .Texts("endpoints", nodes.Select(node => $"{node.Advertise}"))
            .Texts("api", nodes.Select(ApiOf))
            .Texts("etcd", nodes.Where(node => node.Etcd is not null).Select(EtcdOf))
            .Texts("http", nodes.Select(node => $"http://{DevPorts.LocalOf(node.Http)}"))
            .Texts("sockets", nodes.Select(node => node.LocalSocket))
            .Text("directory", Path.GetFullPath(directory));
        return Encoding.UTF8.GetString(document.Finish().Span);
    }

    public static string Text(string directory, IReadOnlyList<KvdConfig> nodes, bool isTemporary)
    {
        var text = new StringBuilder();
        text.AppendLine($"kvd {BuildInfo.Version}: {nodes.Count} nodes, ready");
        foreach (var node in nodes)
            text.AppendLine($"  {node.NodeName}  {node.Advertise}  status http://{DevPorts.LocalOf(node.Http)}/  API {ApiOf(node)}"
                + (node.Etcd is null ? "" : $"  etcd {EtcdOf(node)}"));
        var warning = IsMemory(directory) ? "; NOT DURABLE: this is an in-memory file system" : "";
        text.AppendLine($"  data in {directory}{(isTemporary ? ", removed at exit" : "")}{warning}");
        if (!nodes[0].Listen.IsLoopback) text.AppendLine($"  INSECURE: every client that reaches these ports at {nodes[0].Listen.Host} can read and write");
        var option = $"{nodes[0].Advertise}" == OwnNode.Endpoint() ? "" : $" --endpoints {nodes[0].Advertise}";
        text.AppendLine($"try:    kvctl{option} put hello world && kvctl{option} get hello");
        text.AppendLine($"        curl {ApiOf(nodes[0])}/v1/keys/hello");
        if (nodes[0].Etcd is not null) text.AppendLine($"        etcdctl --endpoints {EtcdOf(nodes[0])} put hello world");
        text.AppendLine($"browse: {ApiOf(nodes[0])}/");
        text.AppendLine("stop:   Ctrl-C");
        return text.ToString();
    }

    private static string ApiOf(KvdConfig node) => $"http://{DevPorts.LocalOf(node.Api!.Value)}";

    private static string EtcdOf(KvdConfig node) => $"http://{DevPorts.LocalOf(node.Etcd!.Value)}";

    private static bool IsMemory(string directory) => HostFacts.FileSystemOf(directory, InputFile.ReadLines("/proc/mounts")) is "tmpfs" or "ramfs";
}
