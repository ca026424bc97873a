using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes.Tools;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>Collects all secrets of a cluster, and looks for them in every output and file that an operator may share.</summary>
[TestFixture]
[Parallelizable]
internal sealed class SecretsTests
{
    [Test]
    public async Task Nothing_that_people_read_or_keep_has_a_secret_in_it()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("shop/1", "book");
        string[] lines = [cluster.OutputOf("token", "create", "shop", "--all-keys"), cluster.OutputOf("token", "rotate", "shop"),
            cluster.OutputOf("token", "create", "short", "--expires", "1h", "--all-keys")];
        cluster.Operate("token", "rotate", "shop", "--finish", "--force").ExitCode.ShouldBe(0);
        cluster.Operate("cluster", "rotate-key").ExitCode.ShouldBe(0);
        var file = ClusterFile.Read(new OsFileSystem(), cluster.Nodes[0].DataDirectory)!;
        file.Secrets.Length.ShouldBe(2);
        List<ReadOnlyMemory<byte>> secrets = [.. lines.Select(line => ConnectionString.Parse(line).Credentials.Secret), .. file.Secrets, file.BootstrapSecret];
        for (var pass = file.Credentials; pass is not null; pass = pass.Older) secrets.Add(pass.Secret);

        var read = new List<(string Where, byte[] Bytes)>();
        Kvctl.Run(lines[2], "--trace", "put", "shop/1", "pen").ExitCode.ShouldBe(0);
        foreach (var words in (string[][])[
            ["token", "list"], ["cluster", "status"], ["cluster", "ring"], ["cluster", "members"], ["op", "list"], ["doctor"], ["check"], ["explain", "shop/1"],
            ["gc", "why"], ["conflicts", "list"], ["scan", "shop/"], ["export"], ["put", "--endpoints", lines[1][..^1], "a", "b"],
            ["cluster", "join", lines[0]]])
        {
            foreach (var option in (string[])["--no-color", "--json"])
                read.Add(($"kvctl {words[0]} {words[1..].FirstOrDefault()}", Encoding.UTF8.GetBytes($"{cluster.Operate([option, .. words])}")));
        }

        using var http = new HttpClient();
        foreach (var path in (string[])["/", "/status.json", "/metrics", "/readyz", "/clusterz"])
            read.Add((path, await (await http.GetAsync(new Uri($"http://127.0.0.1:{cluster.Nodes[0].HttpPort}{path}"))).Content.ReadAsByteArrayAsync()));
        var snapshot = cluster.PathOf("all.snapshot");
        cluster.Operate("snapshot", "save", snapshot).ExitCode.ShouldBe(0);
        read.Add((snapshot, await File.ReadAllBytesAsync(snapshot)));
        foreach (var node in cluster.Nodes) node.Stop().ShouldBe(0);
        foreach (var command in (string[])["inspect", "verify"])
            read.Add(
                ($"kvd storage {command}", Encoding.UTF8.GetBytes($"{StorageCommandTests.Kvd("storage", command, cluster.Nodes[0].DataDirectory, "--json")}")));
        foreach (var node in cluster.Nodes) read.Add(($"the log of {node.Name}", Encoding.UTF8.GetBytes(node.Log)));

        IsIn(Encoding.UTF8.GetBytes(lines[0]), secrets[0].Span).ShouldBeTrue("this is where it may be");
        read.ShouldAllBe(each => each.Bytes.Length > 0);
        foreach (var (where, bytes) in read)
            foreach (var secret in secrets) IsIn(bytes, secret.Span).ShouldBeFalse($"{where} has a secret in it");
    }

    /// <summary>Looks for the secret as raw bytes, as hex and as Base64.</summary>
    private static bool IsIn(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> secret) => bytes.IndexOf(secret) >= 0
        || Encoding.UTF8.GetString(bytes) is var text && (text.Contains(Convert.ToHexString(secret), StringComparison.OrdinalIgnoreCase)
            || text.Contains(Convert.ToBase64String(secret), StringComparison.Ordinal));
}
