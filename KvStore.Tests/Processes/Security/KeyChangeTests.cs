using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>Tokens and the cluster key are rotated, and an open cluster is secured, while clients work.</summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class KeyChangeTests
{
    private const int ConditionFailed = 4;
    private const int Unauthorized = 7;
    private const int Unreachable = 8;

    [Test]
    public async Task A_token_is_rotated_without_a_failed_request()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured).With("shop/1", "book");
        var old = await KvClient.ConnectAsync(cluster.OutputOf("token", "create", "shop", "--all-keys"));
        await using var load = new Writing(old);
        var line = cluster.OutputOf("token", "rotate", "shop");
        await using var rotated = await KvClient.ConnectAsync(line);
        await rotated.PutAsync("a"u8.ToArray(), "b"u8.ToArray());
        var early = cluster.Operate("token", "rotate", "shop", "--finish");
        early.ExitCode.ShouldBe(ConditionFailed, early.ToString());
        early.Error.ShouldContain("clients are still connected with an old connection string: shop (");
        cluster.Operate("token", "rotate", "shop").ExitCode.ShouldBe(ConditionFailed, "a third secret would cut off the clients that have the second");
        await load.StopAsync();
        load.Failures.ShouldBeEmpty();
        load.Done.ShouldBePositive();

        await old.DisposeAsync();
        Eventually.Holds(() => cluster.Operate("token", "rotate", "shop", "--finish"), finished => finished.ExitCode == 0);
        await rotated.PutAsync("a"u8.ToArray(), "c"u8.ToArray());
        (await rotated.GetAsync("a"u8.ToArray())).Value.ToArray().ShouldBe("c"u8.ToArray());
    }

    /// <summary>A host was sold with its disk. Its buyer knows the old key, which gives full access.</summary>
    [Test]
    public async Task The_cluster_key_is_rotated_and_the_old_one_gives_no_access()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("shop/1", "book");
        var line = cluster.OutputOf("token", "create", "shop", "--all-keys");
        await using var load = new Writing(await KvClient.ConnectAsync(line));
        cluster.Operate("cluster", "rotate-key").Out.ShouldContain("sudo kvctl token rotate shop\n");
        Kvctl.Run(line, "get", "shop/1").Out.ShouldBe("book\n", "both keys count");
        var rotated = cluster.OutputOf("token", "rotate", "shop");
        Kvctl.Run(rotated, "get", "shop/1").Out.ShouldBe("book\n");
        var later = cluster.OutputOf("token", "create", "later", "--all-keys");
        cluster.Operate("cluster", "rotate-key", "--finish").ExitCode.ShouldBe(ConditionFailed, "the load has the old connection string");
        await load.StopAsync();
        load.Failures.ShouldBeEmpty();

        var (old, now) = (ConnectionString.Parse(line), ConnectionString.Parse(rotated));
        var mixed = now.Credentials with { Cluster = old.Credentials.Cluster };
        using var underOldKey =
            (await Dialler.DialAsync(cluster.Nodes[0].Endpoint, new Hello(), TimeSpan.FromSeconds(10), CancellationToken.None, credentials: mixed)).Connection;
        var ended = underOldKey.Input.CopyToAsync(Stream.Null);

        cluster.Nodes[2].Stop();
        cluster.Operate("cluster", "rotate-key", "--finish", "--force").Error.ShouldContain("n3 would be locked out");
        cluster.Nodes[2].Start();
        Eventually.Holds(() => cluster.Operate("cluster", "rotate-key", "--finish", "--force"), finished => finished.ExitCode == 0);
        Kvctl.Run(line, "get", "shop/1").ExitCode.ShouldBe(Unreachable);
        Kvctl.Run(rotated, "get", "shop/1").Out.ShouldBe("book\n");
        Kvctl.Run(later, "get", "shop/1").Out.ShouldBe("book\n", "its connection string was made with the new key");
        await ended.WaitAsync(TimeSpan.FromSeconds(10));
        Kvctl.Run((old with { Credentials = old.Credentials with { Cluster = now.Credentials.Cluster } }).Reveal(), "get", "shop/1")
            .ExitCode.ShouldBe(Unauthorized, "the new key is public");
        cluster.Nodes[1].Stop();
        cluster.Nodes[1].Start();
        Eventually.Holds(() => cluster.Operate("cluster", "status"), status => status.ExitCode == 0);
    }

    /// <summary>The other nodes cannot tell the node anything, because it lacks their key. If they have only lost their data, it is merely cut off.</summary>
    [Test]
    public void A_clone_from_before_the_new_key_takes_no_fast_writes()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("shop/1", "book");
        var old = cluster.Nodes[2];
        old.Stop();
        old.CopyDataTo(cluster.PathOf("copy"));
        old.Start();
        Eventually.Holds(() => cluster.Operate("cluster", "rotate-key"), changed => changed.ExitCode == 0);
        Eventually.Holds(() => cluster.Operate("cluster", "rotate-key", "--finish"), finished => finished.ExitCode == 0);
        old.Stop();
        Directory.Delete(old.DataDirectory, recursive: true);
        Directory.Move(cluster.PathOf("copy"), old.DataDirectory);
        old.Start();
        Eventually.Holds(() => old.Log, log => log.Contains("so it refuses fast writes", StringComparison.Ordinal));
        var refused = Kvctl.Run(old.LocalSocket, "put", "k", "v", "--fast", "--timeout", "20s");
        refused.Error.ShouldContain("would never be merged (outcome: not_applied)");

        old.Stop();
        foreach (var wiped in cluster.Nodes.Take(2))
        {
            wiped.Stop();
            Directory.Delete(wiped.DataDirectory, recursive: true);
            wiped.Start();
            Eventually.Holds(() => Kvctl.Run(wiped.LocalSocket, "cluster", "status"),
                status => status.Error.Contains("not_initialized", StringComparison.Ordinal));
        }

        old.Start();
        Eventually.Holds(() => Kvctl.Run(old.LocalSocket, "put", "k", "v", "--fast", "--timeout", "20s"), put => put.ExitCode == 0);
    }

    /// <summary>One node is down meanwhile. When it returns, it can learn of the change only from nodes that it may no longer talk to.</summary>
    [TestCase(0)]
    [TestCase(2)]
    public async Task An_open_cluster_becomes_a_secured_one_while_its_clients_work(int away)
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover).With("shop/1", "book");
        var asked = cluster.Nodes[1];
        Kvctl.Run(asked.LocalSocket, "token", "create", "shop", "--all-keys").Error
            .ShouldContain("begin with 'sudo kvctl token create anybody --all-keys'");
        Kvctl.Run(asked.LocalSocket, "doctor").Out.ShouldContain("The cluster is open");
        await using var load = new Writing(await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [asked.Endpoint] }));
        cluster.Nodes[away].Stop();
        var opened = Kvctl.Run(asked.LocalSocket, "token", "create", "anybody", "--all-keys");
        opened.ExitCode.ShouldBe(0, opened.ToString());
        var line = Kvctl.Run(asked.LocalSocket, "token", "create", "shop", "--all-keys").Out.Trim();
        Kvctl.Run(line, "get", "shop/1").Out.ShouldBe("book\n");
        Kvctl.Run(asked.LocalSocket, "token", "list").Out.ShouldContain("anybody: write; ");
        Kvctl.Run(asked.LocalSocket, "doctor").Out.ShouldContain("can write without a token");
        await load.StopAsync();
        load.Failures.ShouldBeEmpty();

        Kvctl.Run(asked.LocalSocket, "token", "revoke", "anybody").ExitCode.ShouldBe(0);
        Kvctl.Run(asked.Endpoint, "get", "shop/1").ExitCode.ShouldBe(Unauthorized);
        cluster.Nodes[away].Start();
        Eventually.Holds(() => Kvctl.Run(asked.LocalSocket, "cluster", "status"), status => status.ExitCode == 0);
        Kvctl.Run(cluster.Nodes[away].Endpoint, "get", "shop/1").ExitCode.ShouldBe(Unauthorized);

        // The first key went over the network in the clear.
        Kvctl.Run(asked.LocalSocket, "token", "revoke", "shop").ExitCode.ShouldBe(0);
        foreach (var words in (string[][])[["cluster", "rotate-key"], ["cluster", "rotate-key", "--finish"]])
        {
            var result = Kvctl.Run(asked.LocalSocket, words);
            result.ExitCode.ShouldBe(0, $"{string.Join(" ", words)}: {result}\n{string.Join("\n-----\n", cluster.Nodes.Select(node => node.Log))}");
        }

        Eventually.Holds(() => Kvctl.Run(asked.LocalSocket, "cluster", "status"), status => status.ExitCode == 0);
    }

    /// <summary>Writes sequentially until the test stops it.</summary>
    private sealed class Writing : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly KvClient _client;
        private readonly Task _work;

        public Writing(KvClient client)
        {
            _client = client;
            _work = Task.Run(RunAsync);
        }

        public List<string> Failures { get; } = [];

        public int Done { get; private set; }

        public async Task StopAsync()
        {
            await _stop.CancelAsync();
            await _work;
        }

        public async ValueTask DisposeAsync()
        {
            await StopAsync();
            await _client.DisposeAsync();
            _stop.Dispose();
        }

        private async Task RunAsync()
        {
            while (!_stop.IsCancellationRequested)
            {
                try
                {
                    await _client.PutAsync("load"u8.ToArray(), BitConverter.GetBytes(Done));
                    Done++;
                }
                catch (KvException failure)
                {
                    Failures.Add($"{failure.Code}: {failure.Message}");
                }
            }
        }
    }
}
