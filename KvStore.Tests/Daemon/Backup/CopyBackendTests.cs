using KvStore.Daemon.Ctl;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>`snapshot copy` with the system's rclone and a current one, their variables, and real servers.</summary>
[Slow]
[TestFixture(false)]
[TestFixture(true)]
[Parallelizable]
internal sealed class CopyBackendTests(bool isCurrent) : CopyFixture
{
    protected override string RclonePath => isCurrent ? CurrentRclone.Require() : base.RclonePath;

    [TestCase("RCLONE_VERBOSE", "1", true)]
    [TestCase("RCLONE_LOG_LEVEL", "INFO", true)]
    [TestCase("RCLONE_PROGRESS", "true", false)]
    [TestCase("RCLONE_ERROR_ON_NO_TRANSFER", "true", false)]
    public void The_variables_for_logging_work(string name, string value, bool showsLog)
    {
        Local.Snapshot("04:00");
        string[] words = ["snapshot", "copy", Local.Path, $":local:{Remote.Path}"];
        var run = new ProcessRunner(KvdBinary.Ctl, words) { Variables = { ["PATH"] = Tools, [name] = value } }.Run();
        (run.ExitCode, run.Error.Contains("Copied (")).ShouldBe((ExitCode.Done, showsLog), run.Error);
        ShouldBeCopied();
    }

    [TestCase("secret_access_key=Hunter/2+x")]
    [TestCase("pass='a,b:Hunter',token=\"Hunter 2\"")]
    public async Task A_failure_hides_the_credentials_in_a_remote(string parameters)
    {
        Local.Snapshot("04:00");
        foreach (var options in (string[][])[[], ["--json"]])
        {
            var run = await RunAsync($":nosuch,region=eu,{parameters}:bucket", options);
            (run.Out + run.Error).ShouldContain("rclone lsf :nosuch,region=eu,");
            (run.Out + run.Error).ShouldNotContain("Hunter");
        }
    }

    [Test]
    public void A_failure_names_the_log_file_that_has_its_cause()
    {
        Local.Snapshot("04:00");
        var run = new ProcessRunner(KvdBinary.Ctl, "snapshot", "copy", Local.Path, "nosuch:")
        {
            Variables = { ["PATH"] = Tools, ["RCLONE_LOG_FILE"] = $"{Tools}/log" },
        }.Run();
        run.Error.ShouldContain($"rclone's log in {Tools}/log");
    }

    [Test]
    public async Task A_bucket_gets_each_file_once_under_its_final_name()
    {
        Local.Snapshot("04:00");
        var port = KvdBinary.FreePort();
        var bucket = Directory.CreateDirectory(Remote.PathOf("bucket"));
        using var server = Serve("s3", port, "--auth-key", "dummy,dummy");
        await File.WriteAllTextAsync(Config, $"""
            [s3]
            type = s3
            provider = Other
            env_auth = false
            access_key_id = dummy
            secret_access_key = dummy
            endpoint = http://127.0.0.1:{port}
            no_check_bucket = true
            """);
        Inject("unset AWS_CA_BUNDLE");
        var run = await RunAsync("s3:bucket");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        Calls.ShouldBe(["lsf", "backend", "copyto", "lsjson", "cat"]);
        bucket.GetFiles().ShouldHaveSingleItem().Extension.ShouldBe(".snapshot");
    }

    [Test]
    public async Task With_the_sftp_example_rclone_has_nothing_to_save()
    {
        Local.Snapshot("04:00");
        var port = KvdBinary.FreePort();
        using var server = Serve("sftp", port, "--user", "kvd", "--pass", "dummy");
        var page = await File.ReadAllLinesAsync(Path.Combine(SourceFiles.Root, "docs/reference/backups.md"));
        var example = page.SkipWhile(line => line != "[sftp]").TakeWhile(line => line != "```");
        var password = new ProcessRunner("rclone", "obscure", "dummy").Output().Trim();
        string[] config =
        [
            .. example.Where(line => line.Split(' ')[0] is not ("host" or "key_file" or "known_hosts_file")),
            "host = 127.0.0.1", $"port = {port}", $"pass = {password}",
        ];
        await File.WriteAllLinesAsync(Config, config);
        var run = await RunAsync("sftp:");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        ShouldBeCopied();
        (await File.ReadAllLinesAsync(Config)).ShouldBe(config);
    }

    private BackgroundProcess Serve(string protocol, int port, params string[] options)
    {
        var address = $"127.0.0.1:{port}";
        string[] serve = ["serve", protocol, Remote.Path, "--addr", address, "--config=/dev/null", "--cache-dir", Tools];
        var server = new BackgroundProcess([CurrentRclone.Require(), .. serve, .. options]);
        Eventually.Holds(() => server.Error.Contains(address) || !server.IsRunning);
        return server;
    }
}
