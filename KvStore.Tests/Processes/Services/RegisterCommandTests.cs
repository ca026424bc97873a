using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class RegisterCommandTests : ServiceFixture
{
    [Test]
    public void Records_of_several_partitions_exist_exactly_while_the_command_runs()
    {
        string[] keys = [Key, $"{Key}2", "web/a", "web/b", "web/c"];
        using var service = Start(["register", .. keys.SelectMany(key => new[] { key, "@value" }), .. Obedient]).Prints("running");
        Run(["get", "--quorum", .. keys]).Out.Split("@value").Length.ShouldBe(keys.Length + 1);
        service.Prints("web/a, web/b, web/c").Type("5\n");
        (service.End().ExitCode, service.Out).ShouldBe((5, "running\n"));
        Run(["get", "--quorum", .. keys]).ExitCode.ShouldBe(3);
    }

    [Test]
    public void A_deleted_record_is_written_again()
    {
        using var service = Start(["register", Key, "mine", .. Obedient]).Prints("running");
        Run("delete", Key).ExitCode.ShouldBe(0);
        WaitForValue(Key, "mine");
    }

    [Test]
    public void A_registration_waits_for_a_key_that_is_taken([Values("lock", "register")] string holder)
    {
        using var older = Start([holder, Key, holder == "lock" ? "--value=older" : "older", .. Obedient]).Prints("running");
        using var newer = Start(["register", Key, "newer", .. Obedient]).Prints("running").Prints("waiting until the record of another client is gone");
        ValueOf(Key).ShouldBe("older");
        older.Type("0\n");
        older.End().ExitCode.ShouldBe(0);
        WaitForValue(Key, "newer");
    }

    [Test]
    public void A_permanent_record_is_neither_replaced_nor_deleted()
    {
        Run("put", Key, "data").ExitCode.ShouldBe(0);
        Run("register", Key, "mine", "--", "true").Error.ShouldContain("without a lease");
        ValueOf(Key).ShouldBe("data");
    }

    [Test]
    public void The_end_does_not_delete_the_record_of_another_client()
    {
        using var service = Start(["register", Key, "mine", .. Obedient]).Prints("running");
        Run("put", Key, "other").ExitCode.ShouldBe(0);
        service.Type("0\n");
        service.End();
        ValueOf(Key).ShouldBe("other");
    }

    [Test]
    public void A_key_that_is_too_long_keeps_the_command_from_starting()
    {
        var refused = Run("register", new string('k', 5000), "v", "--", "echo", "started");
        (refused.ExitCode, refused.Out).ShouldBe((5, ""), refused.Error);
    }
}
