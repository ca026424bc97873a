using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Slow]
[Parallelizable]
internal sealed class LeaseRevocationTests
{
    [Test]
    public async Task An_operator_revokes_the_leases_that_a_token_has_granted_through_any_node_and_listener()
    {
        using var cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        var secret = cluster.Secret("shop", "--all-keys");
        using var http = new HttpClient { DefaultRequestHeaders = { Authorization = new("Bearer", secret) } };
        for (var node = 0; node < 3; node++)
        {
            using var etcd = await cluster.Etcd(node).LogInAsync("shop", secret);
            await etcd.PutAsync($"k{node}", lease: await etcd.GrantAsync());
            (await http.PostAsync(new Uri($"http://127.0.0.1:{cluster.ApiPorts[node]}/v1/leases/a?ttl=1h"), null)).EnsureSuccessStatusCode();
        }

        using var other = BackgroundProcess.Kvctl(
            cluster.OutputOf("token", "create", "billing", "--all-keys"), "lock", "b", "--", "sh", "-c", "echo held; cat");
        other.Prints("held");
        var socket = cluster.Nodes[0].LocalSocket;
        foreach (var unset in (string[][])[[], [""], ["--owner", ""], ["", "--owner", "shop"]])
            Kvctl.Run(socket, ["leases", "--revoke", .. unset]).ExitCode.ShouldBe(2);
        cluster.OutputOf("token", "revoke", "shop");
        cluster.OutputOf("leases", "--owner", "shop", "--revoke").ShouldBe("Revoked 6 leases.");
        cluster.OutputOf("scan", "--keys-only", "--quorum").ShouldBe("b");

        Kvctl.Run(socket, "leases", "b", "--revoke").ExitCode.ShouldBe(4);
        Kvctl.Run(socket, "leases", "b", "--revoke", "--force", "--json").Json.GetProperty("owner").GetString().ShouldBe("billing");
        other.End().ExitCode.ShouldBe(11);
    }
}
