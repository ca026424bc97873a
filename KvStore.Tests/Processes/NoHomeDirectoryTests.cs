using System.Diagnostics;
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
        using var cluster = new SecuredCluster("--secured");
        var got = RunAsUnknownUser(cluster.LineOf("token", "create", "app"), KvdBinary.Ctl, "get", "shop/1", "--timeout", "30s");
        (got.ExitCode, got.Out.Trim()).ShouldBe((0, "book"), got.Error);
    }

    private static CtlResult RunAsUnknownUser(string connectionString, params string[] command)
    {
        var start = new ProcessStartInfo("unshare", ["--user", "--map-user=61234", .. command]) { RedirectStandardOutput = true, RedirectStandardError = true };
        start.Environment.Remove("HOME");
        start.Environment["KVCTL_ENDPOINTS"] = connectionString;
        using var process = Process.Start(start)!;
        var error = process.StandardError.ReadToEndAsync();
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return new CtlResult(process.ExitCode, output, error.Result);
    }
}
