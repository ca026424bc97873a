using System.Text.RegularExpressions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>
/// What turns must let through. `RolloutUnitTests` has the restarts and the reboot of a holder.
/// </summary>
[Parallelizable]
internal sealed class RollingTests : RollingFixture
{
    [Test]
    public void In_a_halt_instances_still_start_and_an_undo_restarts_none_that_has_the_old_values()
    {
        var fleet = Fleet(3);
        var plain = Exec(3, "--no-rolling").Prints("1\n");
        Confirm();
        Put("bad");
        Shows("has failed. Correct or undo the change, or repair and restart that service. "
            + $"To let the next instance try the change, run on a node: sudo kvctl delete '{TurnKey}'");
        plain.Prints("bad\n");
        Rolling(4).Prints("bad\n").End().ExitCode.ShouldBe(3);
        var waiter = Array.FindIndex(fleet, instance => instance.Out == "1\n");
        fleet[waiter].Kill();
        fleet[waiter] = Rolling(waiter).Prints("waiting for its turn");
        Put("1");
        Eventually.Holds(() => Cluster.Operate("get", TurnKey, "--quorum").ExitCode == 3);
        fleet.Count(instance => instance.Out == "1\n").ShouldBe(2);
        Cluster.Operate("undo", "--prefix", TurnKey, "--json").Out.ShouldNotContain("change_id");
    }

    [Test]
    public void Without_any_option_a_bad_value_reaches_one_instance_of_each_service_with_a_token_that_only_reads()
    {
        Token = Cluster.OutputOf("token", "create", $"{Name}-reader", "--read-prefix", Env);
        string[] programs = ["sh", "sh", "sh", "bash"];
        var fleet = Array.ConvertAll(programs, program => Instance(
            "exec", "--env", Env, "--restart-on-change", "--trial", "1s", "--", program, "-c",
            "echo $A; [ $A != bad ] || exit 3; exec sleep 600"));
        Confirm();
        Put("bad");
        Table(table => Regex.Count(table, " rejected ") == 2).ShouldContain($"delete 'kvd-turns/sh/{Env}'");
        Eventually.Holds(() => fleet.Count(instance => instance.Out == "1\nbad\n1\nbad\n1\n") == 2);
        fleet.Count(instance => instance.Out == "1\n").ShouldBe(2);
        Cluster.OutputOf("export", "kvd-turns/").ShouldBeEmpty();
        Cluster.Done("snapshot", "save", Cluster.PathOf($"{Name}.snapshot"), "--no-pause");
        Cluster.OutputOf("snapshot", "export", Cluster.PathOf($"{Name}.snapshot"), "kvd-turns/").ShouldBeEmpty();
        Put("2");
        Confirm();
    }

    [Test]
    public void An_instance_whose_registration_is_refused_is_not_confirmed()
    {
        Instance(
            "exec", "--env", Env, "--restart-on-change", "--trial", "2s", "--check", "true", "--",
            "kvctl", "register", $"web/{Name}", "up", "--check", "true", "--", "sleep", "600");
        Shows("its registration is refused");
        Cluster.Done("token", "update", Name, "--add-prefix", "web/");
        Confirm();
    }

    [Test]
    public void A_new_process_inherits_no_turn_from_one_that_still_runs()
    {
        var holder = Fleet(1)[0];
        Put("bad");
        Shows("rejected");
        holder.Signal(BackgroundProcess.SigStop);
        Put("2");
        Rolling(1).Prints("2\n");
        Shows("current");
        Put("3");
        Shows("waiting for its turn");
        holder.Signal(BackgroundProcess.SigCont);
        Confirm();
    }

    [Test]
    public void All_instances_start_with_their_copies_in_an_outage()
    {
        foreach (var instance in Fleet(2)) instance.Kill();
        Token = Regex.Replace(Token, "@[^/]*/", "@127.0.0.1:1/");
        BackgroundProcess[] restarted = [Rolling(0), Rolling(1)];
        foreach (var instance in restarted) instance.Prints("1\n");
    }

    [Test]
    public void Hosts_with_other_prefixes_share_a_turn_and_an_emptied_override_releases_it()
    {
        Cluster.Done("put", $"{SharedCluster.Prefix}host/B", "x");
        var (first, second) = (Rolling(0, "--env", $"{SharedCluster.Prefix}host/"), Rolling(1));
        Confirm();
        Cluster.Done("delete", $"{SharedCluster.Prefix}host/B");
        first.Prints("1x\n1\n");
        foreach (var value in (string[])["2", "3"])
        {
            Put(value);
            first.Prints($"{value}\n");
            second.Prints($"{value}\n");
        }
    }

    [Test]
    public void A_restored_record_is_deleted_by_its_writer_and_other_data_is_never_overwritten()
    {
        var instance = Fleet(1)[0];
        using var watch = BackgroundProcess.Kvctl(Token, "watch", "--key", TurnKey, "--", "jq", "-r", ".value.utf8");
        using var events = BackgroundProcess.Kvctl(Token, "watch", "--key", TurnKey).Prints("synced");
        Put("2");
        var record = watch.Prints("}\n").Out.Trim();
        events.Prints("delete");
        Cluster.Done("put", TurnKey, record);
        Eventually.Holds(() => Cluster.Operate("get", TurnKey, "--quorum").ExitCode == 3);

        Cluster.Done("put", TurnKey, "precious");
        Put("3");
        Shows("has other data");
        Cluster.OutputOf("get", TurnKey).ShouldBe("precious");
        Cluster.Done("delete", TurnKey);
        instance.Prints("1\n2\n3\n");
    }

    [TestCase("--role read --all-keys")]
    [TestCase("--role read --prefix ENV")]
    [TestCase("--prefix other/ --read-prefix ENV")]
    public void A_token_without_the_right_keeps_the_program_running_and_names_the_update(string rights)
    {
        Token = Cluster.OutputOf(["token", "create", $"{Name}-narrow", .. rights.Replace("ENV", Env).Split(' ')]);
        var instance = Rolling(0).Prints("cannot take its turn");
        Confirm();
        Put("2");
        var remedy = Regex.Match(Shows("rejected"), "sudo kvctl (token update .*)").Groups[1].Value;
        (instance.Out, File.Exists(Cluster.PathOf($"{Name}-0"))).ShouldBe(("1\n", true));
        Cluster.Done([.. remedy.Split(' ').Select(word => word.Trim('\''))]);
        instance.Prints("1\n2\n");
    }

    [Test]
    public void Runs_of_watches_never_overlap_and_a_bad_value_reaches_only_one()
    {
        var busy = Cluster.PathOf(Name);
        var script = $"v=$(jq -r .value.utf8); [ $v = 1 ] || {{ mkdir {busy} && sleep 0.3 && rmdir {busy}; }} "
            + "|| v=overlap; echo $v; [ $v != bad ]";
        BackgroundProcess[] fleet = [.. Enumerable.Range(0, 3).Select(
            _ => Instance("watch", Env, "--rolling", TurnKey, "--", "sh", "-c", script))];
        Confirm();
        Put("2");
        Confirm();
        Put("bad");
        Shows("rejected");
        Put("3");
        Confirm();
        fleet.Count(instance => instance.Out == "1\n2\n3\n").ShouldBe(2);
    }
}
