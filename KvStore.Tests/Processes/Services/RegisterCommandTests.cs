using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[NonParallelizable]
internal sealed class RegisterCommandTests : ServiceFixture
{
    [Test]
    public void Records_of_several_partitions_exist_exactly_while_the_command_runs()
    {
        string[] keys = [Key, $"{Key}2", "web/a", "web/b", "web/c"];
        using var service = Start(["register", .. keys.SelectMany(key => new[] { key, "@value" }), .. Obedient]).Prints("running");
        Run(["get", "--quorum", .. keys]).Out.Split("@value").Length.ShouldBe(keys.Length + 1);
        service.Type("5\n");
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
    public void The_newer_of_two_registrations_keeps_the_key_until_it_ends()
    {
        using var older = Start(["register", Key, "older", .. Obedient]).Prints("running");
        using var newer = Start(["register", Key, "newer", .. Obedient]).Prints("running");
        older.Prints("waiting until the record of another client is gone");
        ValueOf(Key).ShouldBe("newer");
        newer.Type("0\n");
        newer.End().Error.ShouldNotContain("another client");
        WaitForValue(Key, "older");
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
