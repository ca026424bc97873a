using System.Text;
using KvStore.Protocol.Client;
using KvStore.Tests.Daemon.Ctl.History;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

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
        cluster.Done("rollback", "--prefix", "greeting", "--to", "10m");
        cluster.Operate("get", "greeting").ExitCode.ShouldBe(3);
    }

    [Test]
    public void A_rollback_leaves_what_the_commands_of_lock_and_exec_have_written()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api);
        cluster.Done("put", "{job}/env/A", "good");
        var time = cluster.Done("history", "show", "{job}/env/A", "--json").Json.GetProperty("time").GetString()!;
        cluster.Done("delete", "--prefix", "{job}/");
        cluster.Done("put", "other/A", "1");
        cluster.Done("lock", "{job}/lock", "--", KvdBinary.Ctl, "put", "{job}/fenced", "1", "--if-held");
        cluster.Done("exec", "--env", "other/", "--yes", "--", KvdBinary.Ctl, "put", "{job}/state", "2");
        cluster.Done("exec", "--env", "other/", "--yes",
            "--", "env", "KVCTL_MANUAL=true", KvdBinary.Ctl, "put", "{job}/manual", "3");

        var rollback = cluster.Operate("rollback", "--prefix", "{job}/", "--to", time);

        rollback.ExitCode.ShouldBe(10, $"{rollback}");
        rollback.Error.ShouldContain("keys that do not get their wanted state: 2");
        cluster.OutputOf("scan", "{job}/", "--keys-only").ShouldBe("{job}/env/A\n{job}/fenced\n{job}/state");
    }

    [Test]
    [Slow]
    public async Task Ten_thousand_deleted_keys_return_while_a_program_and_another_token_write_under_their_prefix()
    {
        using var cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true });
        var lines = Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(0, 10_000).Select(i => $"K{i}=v{i}\n")));

        // This makes it a bulk load, which is not recorded.
        lines = [.. lines, .. Enumerable.Repeat((byte)'\n', 200_000)];
        Kvctl.RunWithInput(cluster.Nodes[0].LocalSocket, lines, "import", "-", "--format", "env", "--prefix", "shop/").ExitCode.ShouldBe(0);
        await using var client = await KvClient.ConnectAsync(cluster.OutputOf("token", "create", "program", "--all-keys"));
        var undo = UndoScene.UndoOf(cluster.OutputOf("delete", "--prefix", "shop/"));
        var other = cluster.OutputOf("token", "create", "other", "--all-keys");

        var running = Task.Run(() => cluster.Done(undo));
        var (written, taken) = (0, 0);
        do await WriteAsync($"shop/program/{written++}");
        while (!running.IsCompleted);
        await running;

        cluster.OutputOf("scan", "shop/K", "--count").ShouldBe("10000");
        cluster.OutputOf("get", "shop/K9999").ShouldBe("v9999");
        cluster.OutputOf("scan", "shop/program/", "--count").ShouldBe($"{written}");
        cluster.OutputOf("history", "show", "shop/K7").ShouldMatch("delete +operator");

        // Now both write the very keys that the undo brings back, before its plan and during it.
        undo = UndoScene.UndoOf(cluster.OutputOf("delete", "--prefix", "shop/K", "--yes"));
        await WriteAsync($"shop/K{taken++}");
        cluster.Operate(undo).ExitCode.ShouldBe(4);
        running = Task.Run(() => cluster.Operate([.. undo, "--skip-incomplete"]));
        while (!running.IsCompleted && taken < 5_000) await WriteAsync($"shop/K{taken++}");
        (await running).ExitCode.ShouldBe(10);
        var values = await client.ScanRecordsAsync("shop/K").ToDictionaryAsync(record => record.KeyText, record => record.ValueText);
        Enumerable.Range(0, 10_000).Where(i => values[$"shop/K{i}"] != (i < taken ? "new" : $"v{i}")).ShouldBeEmpty();

        async Task WriteAsync(string key)
        {
            if (key[^1] == '0') Kvctl.Run(other, "put", key, "new").ExitCode.ShouldBe(0);
            else await client.PutAsync(key, "new");
        }
    }
}
