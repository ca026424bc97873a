using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>What a token can do to keys through a lease, on each listener. Each token may read all keys.</summary>
[Parallelizable]
internal sealed class LeaseRightsTests
{
    private const string Native = "native";
    private const string Http = "http";
    private const string Etcd = "etcd";

    private static string Id => TestContext.CurrentContext.Test.ID;

    private static KvdCluster Cluster => SharedCluster.Secured;

    [Test]
    public async Task A_reader_can_neither_end_nor_block_a_lease(
        [Values(Native, Etcd)] string ownerAt, [Values(Native, Http, Etcd)] string readerAt)
    {
        var (owner, reader) = (new User(ownerAt, "owner", "sa"), new User(readerAt, "reader", "b"));
        var lease = await owner.GrantAsync();
        foreach (var key in "as")
        {
            // In the first round, the lease has no key. etcd's clients do not see the leases of other listeners.
            if (readerAt == Etcd && ownerAt != Etcd) (await reader.ListAsync()).ShouldNotContain(lease);
            else
            {
                await (readerAt == Etcd ? DeniedAsync(reader.PutAsync('b', lease)) : reader.PutAsync('b', lease));
                await DeniedAsync(reader.RenewAsync(lease), reader.RevokeAsync(lease));
            }

            await owner.PutAsync(key, lease);
        }

        await new User(ownerAt, "peer", "sa").RenewAsync(lease);
        await owner.RenewAsync(lease);
        await owner.RevokeAsync(lease);
        Exists('b').ShouldBeFalse();
    }

    [Test]
    public async Task A_reader_cannot_fill_a_lease()
    {
        var tag = $"{{{Id}}}";
        await using var owner = await KvClient.ConnectAsync(Operate("token", "create", $"o{Id}", $"--prefix={tag}o/"));
        await using var guest = await KvClient.ConnectAsync(Operate("token", "create", $"g{Id}", $"--prefix={tag}g/"));
        var id = (ulong)Random.Shared.NextInt64(1, long.MaxValue);
        WriteOperation[] grant = [WriteOperation.Grant(EtcdClient.Bytes($"{tag}o/").Memory, id, TimeSpan.FromMinutes(10))];
        await owner.BatchAsync(grant.AsMemory(), WriteOptions.Strong);

        await AttachAsync(guest, "g/", Limits.LeaseKeys / 2);
        (await Should.ThrowAsync<KvException>(AttachAsync(guest, "g/more", 1))).Code.ShouldBe(KvError.TooLarge);
        await AttachAsync(owner, "o/", Limits.LeaseKeys / 2);

        async Task AttachAsync(KvClient client, string folder, int count)
        {
            var puts = Enumerable.Range(0, count).Select(n => WriteOperation.Put($"{tag}{folder}{n}", "") with { Lease = id });
            await client.BatchAsync(puts.ToArray().AsMemory(), WriteOptions.Strong);
        }
    }

    [Test]
    public async Task A_narrowed_token_neither_prolongs_nor_ends_its_key([Values(Native, Http, Etcd)] string listener)
    {
        var owner = new User(listener, "owner", "sa");
        var lease = await owner.GrantAsync();
        await owner.PutAsync('a', lease);
        Operate("token", "update", owner.Name, "--prefix", KeyOf('s'), "--yes");
        await DeniedAsync(owner.RenewAsync(lease), owner.RevokeAsync(lease));
        Exists('a').ShouldBeTrue();

        Operate("put", KeyOf('a'), "no longer leased");
        await owner.RenewAsync(lease);
        await owner.RevokeAsync(lease);
        Exists('a').ShouldBeTrue();
    }

    [Test]
    public async Task Tokens_with_equal_rights_share_a_lease([Values(Native, Http, Etcd)] string listener)
    {
        var (owner, peer) = (new User(listener, "owner", "sa"), new User(listener, "peer", "sa"));
        var lease = await owner.GrantAsync();
        await peer.RenewAsync(lease);
        await peer.PutAsync('a', lease);
        await Task.WhenAll(owner.RenewAsync(lease), peer.RenewAsync(lease));
        await peer.RevokeAsync(lease);
        Exists('a').ShouldBeFalse();
    }

    [TestCase(Native, Http)]
    [TestCase(Http, Native)]
    [TestCase(Etcd, Etcd)]
    [TestCase(Etcd, Http)]
    public async Task The_key_of_another_token_does_not_lock_the_owner_out(string ownerAt, string otherAt)
    {
        var (owner, other) = (new User(ownerAt, "owner", "sa"), new User(otherAt, "other", "sb"));
        var lease = await owner.GrantAsync();
        await owner.PutAsync('s', lease);
        await other.PutAsync('b', lease);
        await owner.PutAsync('a', lease);
        await owner.RenewAsync(lease);

        // Over HTTP, a renewal or a revocation needs the lease's name, and one of etcd has none.
        if (ownerAt != Etcd || otherAt == Etcd) await DeniedAsync(other.RenewAsync(lease), other.RevokeAsync(lease));
        await owner.RevokeAsync(lease);
        Exists('b').ShouldBeFalse();
    }

    [Test]
    public async Task A_narrower_token_uses_and_ends_a_lease_that_it_is_given()
    {
        var (owner, worker) = (new User(Etcd, "owner", "sa"), new User(Etcd, "worker", "ab"));
        var lease = await owner.GrantAsync();
        (await owner.ListAsync()).ShouldContain(lease);
        (await worker.ListAsync()).ShouldNotContain(lease);
        await worker.RenewAsync(lease);
        await DeniedAsync(worker.RevokeAsync(lease));
        foreach (var key in "ba") await worker.PutAsync(key, lease);
        await Task.WhenAll(worker.RenewAsync(lease), owner.RenewAsync(lease));
        await worker.RevokeAsync(lease);
        Exists('a').ShouldBeFalse();
    }

    [Test]
    public async Task A_narrower_token_cannot_end_a_session_between_two_locks()
    {
        var (owner, other) = (new User(Etcd, "owner", "sa"), new User(Etcd, "other", "ab"));
        var lease = await owner.GrantAsync();
        await owner.PutAsync('s', lease);
        Operate("delete", KeyOf('s'));
        await other.PutAsync('b', lease);
        await DeniedAsync(other.RevokeAsync(lease));
        await owner.RenewAsync(lease);
    }

    private static string KeyOf(char folder) => $"{{etcd}}{Id}/{folder}/";

    private static string Operate(params string[] words)
    {
        var running = CtlRun.AnsweringAsync(null, words, new() { ["KVCTL_ENDPOINTS"] = Cluster.Nodes[0].LocalSocket });
        var run = running.GetAwaiter().GetResult();
        run.Code.ShouldBe(0, run.Error);
        return run.Out.Trim();
    }

    private static bool Exists(char folder) => Operate("scan", KeyOf(folder), "--quorum") != "";

    private static async Task DeniedAsync(params Task[] calls)
    {
        foreach (var call in calls)
            (await Should.ThrowAsync<Exception>(call)).Message.ShouldContain("permission denied");
    }

    /// <summary>A token that writes some folders. Lease names lie in s. It calls each node in turn.</summary>
    private sealed class User(string listener, string name, string folders)
    {
        private readonly string _line = Operate(
        [
            "token", "create", name + Id, "--read-prefix", "{etcd}", .. folders.Select(one => $"--prefix={KeyOf(one)}"),
        ]);

        private readonly byte[] _leaseName = System.Text.Encoding.UTF8.GetBytes(KeyOf('s'));
        private int _calls;

        public string Name => name + Id;

        private string Secret => _line.Split(':', '@')[2];

        public async Task<long> GrantAsync()
        {
            if (listener == Http)
                return Convert.ToInt64((await SendAsync("POST /v1/leases", 's', "ttl=10m"))["lease"], 16);
            var grant = new LeaseGrantRequest { ID = Random.Shared.NextInt64(1, long.MaxValue), TTL = 600 };
            await (listener == Etcd
                ? CallAsync(etcd => etcd.CallAsync<LeaseResponse>("Lease/LeaseGrant", grant))
                : WriteAsync(WriteOperation.Grant(_leaseName, (ulong)grant.ID, TimeSpan.FromSeconds(grant.TTL))));
            return grant.ID;
        }

        public Task PutAsync(char folder, long lease) => listener switch
        {
            Etcd => CallAsync(etcd => etcd.PutAsync($"{Id}/{folder}/", lease: lease)),
            Http => SendAsync("PUT /v1/keys", folder, $"lease={lease:x16}", "v"),
            _ => WriteAsync(new(WriteKind.Put, EtcdClient.Bytes(KeyOf(folder)).Memory) { Lease = (ulong)lease }),
        };

        public Task RenewAsync(long lease) => listener switch
        {
            Etcd => CallAsync(async etcd => (await etcd.RenewAsync(lease)).ShouldBe(600)),
            Http => SendAsync("PUT /v1/leases", 's', $"lease={lease:x16}"),
            _ => WriteAsync(WriteOperation.Renew(_leaseName, (ulong)lease)),
        };

        public Task RevokeAsync(long lease) => listener switch
        {
            Etcd => CallAsync(etcd => etcd.RevokeAsync(lease)),
            Http => SendAsync("DELETE /v1/leases", 's', $"lease={lease:x16}"),
            _ => WriteAsync(WriteOperation.Revoke(_leaseName, (ulong)lease)),
        };

        public async Task<IEnumerable<long>> ListAsync()
        {
            using var etcd = await Cluster.Etcd().LogInAsync(Name, Secret);
            var listed = await etcd.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new EmptyRequest());
            return listed.Leases.Select(lease => lease.ID);
        }

        private async Task CallAsync(Func<EtcdClient, Task> call)
        {
            using var etcd = await Cluster.Etcd(_calls++ % 3).LogInAsync(Name, Secret);
            await call(etcd);
        }

        private async Task<ApiReply> SendAsync(string route, char folder, string query, string? body = null)
        {
            using var http = Cluster.Client(_calls++ % 3, Secret);
            var reply = await http.SendAsync($"{route}/?key={Uri.EscapeDataString(KeyOf(folder))}&{query}", body);
            return reply.Status == 403 ? throw new KvException(KvError.Unauthorized, reply.Text) : reply.Expect(200);
        }

        private async Task WriteAsync(WriteOperation operation)
        {
            await using var client = await KvClient.ConnectAsync(_line);
            await client.BatchAsync(new[] { operation }.AsMemory(), WriteOptions.Strong);
        }
    }
}
