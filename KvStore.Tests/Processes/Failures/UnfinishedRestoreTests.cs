using Grpc.Core;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Releases;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

[Parallelizable]
internal sealed class UnfinishedRestoreTests
{
    private const string Refusal = "a restore has not finished";

    private KvdCluster _cluster = null!;
    private KvClient _client = null!;

    private string Snapshot => _cluster.PathOf("whole.snapshot");

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd).With("a/1", "v").With("a/2", "v");
        _cluster.Done("snapshot", "save", Snapshot);
        _client = await KvClient.ConnectAsync(_cluster.Nodes[0].LocalSocket);
    }

    [OneTimeTearDown]
    public async Task Stop()
    {
        await _client.DisposeAsync();
        _cluster.Dispose();
    }

    [Test]
    public async Task No_listener_serves_data_until_the_restore_is_repeated()
    {
        await InterruptAsync();
        var ran = _cluster.PathOf("ran");
        string[] lines =
        [
            "get a/1", "get a/1 --nearest", "scan a/", "export a/", "put a/2 other", "history show a/1",
            $"exec --env a/ --wait 1s -- touch {ran}", $"run-once job --every 1h --wait 1s -- touch {ran}",
        ];
        foreach (var line in lines)
        {
            var run = _cluster.Operate(["--timeout", "1s", .. line.Split(' ')]);
            run.ExitCode.ShouldNotBe(0, line);
            run.Error.ShouldContain(Refusal, customMessage: line);
        }

        File.Exists(ran).ShouldBeFalse();
        using var api = _cluster.Client(1);
        foreach (var request in (string[])["GET /v1/keys/a/1", "GET /v1/keys", "PUT /v1/keys/a/2"])
            (await api.SendAsync(request)).Expect(503).Text.ShouldContain(Refusal);
        using var etcd = _cluster.Etcd(2);
        (await Should.ThrowAsync<RpcException>(etcd.GetAsync("k"))).StatusCode.ShouldBe(StatusCode.Unavailable);

        _cluster.Done("snapshot", "restore", Snapshot, "--merge", "--tokens");
        foreach (var node in _cluster.Nodes) Kvctl.Run(node.Endpoint, "get", "a/2").Out.ShouldBe("v\n");
    }

    [Test]
    public async Task An_operator_can_look_at_the_cluster_and_keep_the_part()
    {
        var held = await _client.LockAsync("lock");
        await InterruptAsync();
        await _client.BatchAsync(new[] { WriteOperation.Renew(held.Key, held.Lease), held.Check });
        await held.ReleaseAsync();
        _cluster.OutputOf("du", "a/", "--json").ShouldContain("key_count");
        UnattendedTerminal.Run($"'{KvdBinary.Ctl}' --endpoints '{_cluster.Nodes[0].LocalSocket}' cluster status");
        _cluster.Operate("doctor").Out.ShouldContain("A restore");

        var part = _cluster.PathOf("part.snapshot");
        _cluster.Operate("snapshot", "save", part).ExitCode.ShouldBe(10);
        _cluster.Done("snapshot", "restore", part, "--merge");
        _cluster.OutputOf("scan", "a/", "--keys-only").ShouldBe("a/1");
    }

    [Test]
    public async Task The_kvctl_of_the_last_release_learns_how_to_finish_a_restore()
    {
        var released = new ReleaseBuild();
        await InterruptAsync();
        var run = released.Kvctl(
            _cluster.Nodes[0].LocalSocket, "snapshot", "restore", Snapshot, "--merge", "--timeout", "2s");
        run.ExitCode.ShouldNotBe(0);
        run.Error.ShouldContain("with the kvctl of this release");
        _cluster.Done("snapshot", "restore", Snapshot, "--merge", "--tokens");
        _cluster.OutputOf("get", "a/2").ShouldBe("v");
    }

    /// <summary>Leaves the cluster as a restore does that is killed after its first record.</summary>
    private async Task InterruptAsync()
    {
        _cluster.Done("delete", "a/2");
        await _client.Admin.ChangeAsync(new ChangeRequest.MarkRestore(true));
        foreach (var node in _cluster.Nodes)
            Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "cluster", "status").Out.Contains("A restore"));
    }
}
