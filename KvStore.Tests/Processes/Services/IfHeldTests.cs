using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class IfHeldTests : ServiceFixture
{
    [TestCase("kvctl put $KEY/data 6 --if-held", "6")]
    [TestCase("kvctl add $KEY/data 2 --if-held", "7")]
    [TestCase("kvctl delete $KEY/data --if-held", null)]
    [TestCase("""printf '{"op":"put","key":"%s","value":"8"}' $KEY/data | kvctl batch - --if-held""", "8")]
    public void Only_the_present_holder_can_write(string write, string? written)
    {
        Run("put", $"{Key}/data", "5").ExitCode.ShouldBe(0);
        var earlier = Run("lock", Key, "--", "printenv", "KVCTL_LOCK").Out.TrimEnd();
        using var holder = Start("lock", Key, "--", "sh", "-c", "echo $KVCTL_LOCK; read line").Prints("\n");

        var fenced = Shell($"export KVCTL_LOCK={earlier}; {write}");
        fenced.ExitCode.ShouldBe(4, fenced.ToString());
        fenced.ToString().ShouldContain("is no longer held");
        ValueOf($"{Key}/data").ShouldBe("5");

        var allowed = Shell($"export KVCTL_LOCK={holder.Out.TrimEnd()}; {write}");
        allowed.Out.Count('\n').ShouldBe(1, allowed.ToString());
        ValueOf($"{Key}/data").ShouldBe(written);
    }

    [Test]
    public void The_other_options_of_a_write_keep_their_meaning()
    {
        Run("put", $"{Key}/data", "old").ExitCode.ShouldBe(0);
        var refused = Shell("kvctl lock $KEY -- kvctl put $KEY/data new --if-held --if-absent --json");
        refused.ExitCode.ShouldBe(4);
        refused.Json.GetProperty("current_revision").GetString().ShouldNotBeNull();
        Shell("kvctl lock $KEY -- kvctl put $KEY/data new --if-held --print-old --ttl 1h").Out.ShouldBe("old\n");
        Run("get", $"{Key}/data", "--quorum", "--json").Json.GetProperty("expires_at").GetString().ShouldNotBeNull();
    }

    [TestCase("kvctl put k v --if-held", "works only inside 'kvctl lock'")]
    [TestCase("KVCTL_LOCK=k kvctl put k v --if-held", "KVCTL_LOCK is not as 'kvctl lock' sets it")]
    [TestCase("kvctl lock $KEY -- kvctl put other v --if-held", "'other' lacks the hash tag of the lock")]
    [TestCase("kvctl put k v --if-held --fast", "leave out --fast")]
    [TestCase("kvctl delete --prefix k --if-held", "cannot be used together")]
    public void A_write_that_no_lock_can_guard_is_refused(string script, string message)
    {
        var refused = Shell(script);
        refused.ExitCode.ShouldBe(2, refused.ToString());
        refused.Error.ShouldContain(message);
    }
}
