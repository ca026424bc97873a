using System.Text;
using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

/// <summary>Mistakes on a new cluster, without any preparation.</summary>
[Parallelizable]
internal sealed class DefaultHistoryTests
{
    [Test]
    public void The_first_change_after_the_bootstrap_can_be_undone()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        cluster.Done("put", "greeting", "hello");
        cluster.Done("delete", "greeting");
        cluster.OutputOf("history", "show", "--prefix", "greet").ShouldMatch(@"delete +operator.*\n.*put +operator");
        cluster.Done("rollback", "greeting");
        cluster.OutputOf("get", "greeting").ShouldBe("hello");
        cluster.OutputOf("history", "list").ShouldMatch(@"\(all keys\) +manual +20 +7d +the bootstrap");

        // The history is complete from before the moment at which each partition has logged its policy.
        cluster.Done("rollback", "--prefix", "greet", "--to", "10m");
        cluster.Operate("get", "greeting").ExitCode.ShouldBe(3);
    }

    [Test]
    public void A_rollback_leaves_what_the_commands_of_lock_and_exec_have_written()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        cluster.Done("put", "{job}/env/A", "good");
        var undo = cluster.OutputOf("delete", "--prefix", "{job}/").Split("To undo: kvctl ")[1].Replace("'", "", StringComparison.Ordinal);
        cluster.Done("put", "other/A", "1");
        cluster.Done("lock", "{job}/lock", "--", KvdBinary.Ctl, "put", "{job}/fenced", "1", "--if-held");
        cluster.Done("exec", "--env", "other/", "--", KvdBinary.Ctl, "put", "{job}/state", "2");
        cluster.Done("exec", "--env", "other/", "--", "env", "KVCTL_MANUAL=true", KvdBinary.Ctl, "put", "{job}/manual", "3");

        cluster.Done(undo.Split(' '));

        cluster.OutputOf("scan", "{job}/", "--keys-only").ShouldBe("{job}/env/A\n{job}/fenced\n{job}/state");
    }

    [Test]
    [Slow]
    public async Task Ten_thousand_deleted_keys_return_while_a_program_writes_under_their_prefix()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true });
        var lines = Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(0, 10_000).Select(i => $"K{i}=v{i}\n")));
        Kvctl.RunWithInput(cluster.Nodes[0].LocalSocket, lines, "import", "-", "--format", "env", "--prefix", "shop/").ExitCode.ShouldBe(0);
        await using var client = await KvClient.ConnectAsync(cluster.OutputOf("token", "create", "program"));
        var undo = cluster.OutputOf("delete", "--prefix", "shop/").Split("To undo: kvctl ")[1].Replace("'", "", StringComparison.Ordinal);

        var rollback = Task.Run(() => cluster.Done(undo.Split(' ')));
        var written = 0;
        do await client.PutAsync($"shop/program/{written++}", "new");
        while (!rollback.IsCompleted);
        await rollback;

        cluster.OutputOf("scan", "shop/K", "--count").ShouldBe("10000");
        cluster.OutputOf("get", "shop/K9999").ShouldBe("v9999");
        cluster.OutputOf("scan", "shop/program/", "--count").ShouldBe($"{written}");
        cluster.OutputOf("history", "show", "shop/K7").ShouldContain("delete    operator");
    }
}
