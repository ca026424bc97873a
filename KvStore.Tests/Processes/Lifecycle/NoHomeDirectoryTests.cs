using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

[TestFixture]
[Parallelizable]
internal sealed class NoHomeDirectoryTests
{
    [Test]
    public void A_user_without_HOME_and_passwd_entry_can_use_a_token()
    {
        if (RunAsUnknownUser("", "true").ExitCode != 0) Assert.Ignore("this system allows no user namespaces");
        var cluster = SharedCluster.Secured.With("no-home/1", "book");
        var got = RunAsUnknownUser(cluster.TokenFor("no-home"), KvdBinary.Ctl, "get", "no-home/1", "--timeout", "30s");
        (got.ExitCode, got.Out.Trim()).ShouldBe((0, "book"), got.Error);
    }

    private static ProcessResult RunAsUnknownUser(string connectionString, params string[] command) =>
        new ProcessRunner("unshare", ["--user", "--map-user=61234", .. command])
        {
            Variables = { ["HOME"] = null, ["KVCTL_ENDPOINTS"] = connectionString },
        }.Run();
}
