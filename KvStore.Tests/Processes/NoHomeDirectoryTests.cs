using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes;

[TestFixture]
[Parallelizable]
internal sealed class NoHomeDirectoryTests
{
    [Test]
    public void A_user_without_HOME_and_passwd_entry_can_use_a_token()
    {
        if (RunAsUnknownUser("", "true").ExitCode != 0) Assert.Ignore("this system allows no user namespaces");
        using var cluster = new KvdCluster(ClusterOptions.Secured).With("shop/1", "book");
        var got = RunAsUnknownUser(cluster.OutputOf("token", "create", "app"), KvdBinary.Ctl, "get", "shop/1", "--timeout", "30s");
        (got.ExitCode, got.Out.Trim()).ShouldBe((0, "book"), got.Error);
    }

    private static ProcessResult RunAsUnknownUser(string connectionString, params string[] command) =>
        new ProcessRunner("unshare", ["--user", "--map-user=61234", .. command])
        {
            Variables = { ["HOME"] = null, ["KVCTL_ENDPOINTS"] = connectionString },
        }.Run();
}
