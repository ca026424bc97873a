using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class LockCommandTests : ServiceFixture
{
    [Test]
    public void A_waiter_starts_after_the_holder_with_a_greater_fencing_token()
    {
        using var holder = Start("lock", Key, "--", "sh", "-c", "echo $KVCTL_FENCE; read line").Prints("\n");
        ValueOf(Key).ShouldBe($"{Dns.GetHostName()} pid {holder.Id}");
        using var waiter = Start("lock", Key, "--", "sh", "-c", "echo $KVCTL_FENCE")
            .Prints($"held by {Dns.GetHostName()} pid {holder.Id}");
        waiter.Out.ShouldBeEmpty();
        holder.Type("\n");
        ulong.Parse(waiter.End().Out, CultureInfo.InvariantCulture).ShouldBeGreaterThan(ulong.Parse(holder.End().Out, CultureInfo.InvariantCulture));
        ValueOf(Key).ShouldBeNull();
    }

    /// <summary>The guard of the command is the same executable as its parent, which is kvd here.</summary>
    [Test]
    public void Kvd_ctl_runs_a_command_under_a_lock_too()
    {
        using var holder = new BackgroundProcess(KvdBinary.Path, "ctl", "--endpoints", Cluster.Endpoints, "lock", Key, "--", "sh", "-c", "exit 42");
        holder.End().ExitCode.ShouldBe(42, holder.Error);
    }

    [TestCase("0")]
    [TestCase("500ms")]
    public void A_wait_that_ends_exits_4_and_names_the_holder(string wait)
    {
        using var holder = Start(["lock", Key, "--value", "blue\u001b[2J", .. Obedient]).Prints("running");
        var refused = Run("lock", Key, "--wait", wait, "--", "echo", "started");
        (refused.ExitCode, refused.Out).ShouldBe((4, ""), refused.Error);
        refused.Error.ShouldContain(@"condition_failed: held by blue\x1b[2J");
    }

    [Test]
    public void A_waiter_that_is_stopped_dies_of_the_signal_and_starts_nothing()
    {
        using var holder = Start(["lock", Key, .. Obedient]).Prints("running");
        using var waiter = Start(["lock", Key, .. Obedient]).Prints("waiting for the lock");
        waiter.Signal(BackgroundProcess.SigTerm);
        (waiter.End().ExitCode, waiter.Out).ShouldBe((143, ""));
    }

    [Test]
    public void An_evicted_holder_keeps_the_lock_until_its_command_has_stopped()
    {
        using var holder = Start("lock", Key, "--", "sh", "-c", "trap 'echo stopping' TERM; echo running; until read line; do :; done").Prints("running");
        using var waiter = Start("lock", Key, "--", "echo", "started").Prints("waiting for the lock");
        Run("lock", Key, "--evict").Out.ShouldStartWith("evicted ");
        holder.Prints("stopping").Prints("its record was evicted");
        waiter.Out.ShouldBeEmpty();
        holder.Type("\n");
        holder.End().ExitCode.ShouldBe(11);
        waiter.End().Out.ShouldBe("started\n");
    }

    [Test]
    public void No_command_breaks_a_lock_and_a_prefix_deletion_takes_all_else()
    {
        var (key, web) = ($"{Key}/lock", $"{Key}/web");
        using var holder = Start(["lock", key, "--value", "blue", .. Obedient]).Prints("running");
        using var registered = Start(["register", web, "v", .. Obedient]).Prints("running");
        string[] lines =
        [
            "kvctl put $KEY/lock v --yes", "kvctl delete $KEY/lock --yes", "kvctl delete $KEY/lock --fast --yes",
            "echo '{\"op\":\"delete\",\"key\":\"'$KEY'/lock\"}' | kvctl batch -",
            "echo lock=v | kvctl import - --format env --prefix $KEY/ --yes",
        ];
        foreach (var refused in lines.Select(Shell))
            (refused.ExitCode, $"{refused}".Contains("lock KEY --evict")).ShouldBe((5, true), $"{refused}");

        Run("lock", web, "--evict").ExitCode.ShouldBe(10, "a registration has no holder that would stop");
        Run("put", $"{Key}/cache", "v");
        var deletion = Run("delete", "--prefix", $"{Key}/");
        (deletion.ExitCode, deletion.Out.Split('\n')[0]).ShouldBe((10, "Records deleted: 2."), deletion.Error);
        deletion.Error.ShouldContain($"kept the held lock '{key}'. 'kvctl lock KEY --evict'");
        (ValueOf(key), ValueOf($"{Key}/cache")).ShouldBe(("blue", null));
        holder.Type("0\n");
        holder.End().ExitCode.ShouldBe(0);
    }

    [Test]
    public void A_plain_record_blocks_a_lock_and_is_not_evicted()
    {
        Run("lock", Key, "--evict").Error.ShouldContain("the lock is not held");
        Run("put", Key, "data").ExitCode.ShouldBe(0);
        foreach (var refused in new[] { Run("lock", Key, "--evict"), Run("lock", Key, "--wait", "0", "--", "true") })
        {
            refused.ExitCode.ShouldBe(4);
            refused.Error.ShouldContain("a record that is not a lock");
        }

        ValueOf(Key).ShouldBe("data");
    }

    [Test]
    public void A_nested_kvctl_reaches_the_same_cluster_from_any_directory()
    {
        var result = Shell($"cd {Cluster.Nodes[0].DataDirectory}; KVCTL_ENDPOINTS=/none kvctl --endpoints ./kvd.sock lock $KEY --value me -- "
            + "sh -c 'cd /; kvctl get $KEY --quorum'");
        result.Out.ShouldBe("me\n", result.Error);
    }

    [Test]
    public void Systemd_is_told_who_holds_the_lock()
    {
        var name = $"kvd-test-{Guid.NewGuid():N}";
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 60_000 };
        systemd.Bind(new UnixDomainSocketEndPoint($"\0{name}"));
        using var holder = Start(["lock", Key, "--value", "blue\nREADY=1", .. Obedient]).Prints("running");
        using var waiter = new BackgroundProcess([$"NOTIFY_SOCKET=@{name}", "kvctl", "--endpoints", Cluster.Endpoints, "lock", Key, .. Obedient]);
        Next().ShouldBe($"STATUS=waiting for the lock {Key}");
        Next().ShouldBe($@"STATUS=waiting for the lock {Key}: held by blue\x0aREADY=1");
        holder.Type("0\n");
        Next().ShouldStartWith($"STATUS=holding the lock {Key} with fencing token ");

        string Next()
        {
            var buffer = new byte[4096];
            return Encoding.UTF8.GetString(buffer, 0, systemd.Receive(buffer));
        }
    }
}
