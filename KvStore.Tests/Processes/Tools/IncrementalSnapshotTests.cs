using System.Text.Json;
using KvStore.Daemon.Backup;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>A backup token pulls chains from a real cluster, and an operator restores from them.</summary>
[TestFixture]
[Parallelizable]
internal sealed class IncrementalSnapshotTests
{
    private KvdCluster _cluster = null!;
    private string _token = null!;
    private string _directory = null!;

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _token = _cluster.OutputOf("token", "create", "vault", "--role", "backup");
    }

    [SetUp]
    public void CreateDirectory() => _directory = Directory.CreateDirectory(_cluster.PathOf(Path.GetRandomFileName())).FullName;

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public void One_key_returns_without_its_neighbours()
    {
        Save().GetProperty("incremental").GetBoolean().ShouldBeFalse();
        _cluster.With("user/4", "right").With("user/42", "old").With("user/44", "old");
        var saved = Save();
        (saved.GetProperty("records").GetString(), saved.GetProperty("full_partitions").GetInt32()).ShouldBe(("3", 0));
        _cluster.With("user/4", "wrong").With("user/42", "new").With("user/43", "new").Done("delete", "user/44");
        Save();

        string[] restore = ["snapshot", "restore", _directory, "--at", saved.GetProperty("as_of").GetString()!, "--overwrite"];
        var plan = _cluster.Operate([.. restore, "--prefix", "user/4", "--plan"]);
        plan.ExitCode.ShouldBe(2);
        plan.Out.ShouldStartWith("replace user/4\nreplace user/42\ndelete  user/43\nadd     user/44\nNothing was changed.");
        plan.Error.ShouldContain("ends within a name, so it also covers 'user/4");
        _cluster.Done([.. restore, "--prefix", "user/", "--plan"]).Error.ShouldNotContain("within a name");

        _cluster.Done([.. restore, "--key", "user/4"]).Out.ShouldStartWith("Records added: 0, replaced: 1, deleted: 0, kept: 0.");
        ((string[])["4", "42", "43"]).Select(id => _cluster.OutputOf("get", $"user/{id}", "--quorum")).ShouldBe(["right", "new", "new"]);
        _cluster.Operate([.. restore, "--key", "user/43"]).Error.ShouldContain("has no key 'user/43'");
    }

    [Test]
    public async Task On_a_terminal_a_restore_names_the_keys_that_it_deletes()
    {
        _cluster.With("asked/old", "right");
        Save();
        _cluster.With("asked/old", "wrong").With("asked/new", "v");
        string[] restore =
            ["--endpoints", _cluster.Nodes[0].LocalSocket, "snapshot", "restore", _directory, "--at", "latest", "--prefix", "asked/", "--overwrite"];
        var run = await CtlRun.AnsweringAsync("", restore, []);
        run.Error.ShouldMatch(@"(?s)delete  asked/new\n.*Keys to delete: 1\.\n");
        _cluster.OutputOf("get", "asked/old", "--quorum").ShouldBe("right");
        run.Out.ShouldContain("replaced: 1, deleted: 1");
    }

    [Test]
    public async Task An_age_counts_from_the_time_of_the_cluster()
    {
        _cluster.With("aged", "v");
        Save();
        string[] restore = ["--endpoints", _cluster.Nodes[0].LocalSocket, "snapshot", "restore", _directory, "--at", "30m", "--key", "aged", "--overwrite"];
        var run = await CtlRun.OfAsync(restore, [], clockAhead: TimeSpan.FromHours(1));
        run.Error.ShouldMatch("(?s)ahead of the cluster's.*has no restore point before");
    }

    [Test]
    public async Task A_backup_token_changes_nothing_and_gains_no_other_token()
    {
        var writer = _cluster.OutputOf("token", "create", "writer", "--all-keys");
        Kvctl.Run(writer, "snapshot", "save", _directory).Error.ShouldContain("role backup");
        var tokens = ChainFile.TryRead(Save().GetProperty("file").GetString()!, out _)!.Tokens!;
        tokens.Tokens.Single(token => token.Name == "vault").Role.ShouldBe(AccessRole.Backup);
        foreach (var command in (string[])["put k v", "delete k", "token create more --all-keys", "token revoke writer", "cluster secret", "repair"])
            Kvctl.Run(_token, command.Split(' ')).ExitCode.ShouldBe(7, command);

        var hash = tokens.Tokens.Single(token => token.Name == "writer").Hash;
        var options = new KvClientOptions { Endpoints = [_cluster.Nodes[0].Endpoint], Credentials = new Credentials(tokens.Key, hash) };
        (await Should.ThrowAsync<KvException>(async () => await KvClient.ConnectAsync(options))).Code.ShouldBe(KvError.Unauthorized);
        _cluster.Operate("token", "create", "anybody", "--role", "backup").Error.ShouldContain("needs a secret");
    }

    [Test]
    public void A_chain_equals_a_snapshot_also_after_a_save_without_a_pause()
    {
        _cluster.With("a", "1").With("b", "1");
        Save();
        _cluster.With("a", "2").Done("delete", "b");
        Save("--no-pause").GetProperty("consistent").GetBoolean().ShouldBeFalse();
        Save();
        var chain = _cluster.Done("snapshot", "verify", _directory, "--json").Last;
        var whole = _cluster.Done("snapshot", "save", _directory, "--keep", "1", "--json").Last;
        foreach (var field in (string[])["digest", "records", "consistent"]) $"{chain.GetProperty(field)}".ShouldBe($"{whole.GetProperty(field)}");
        Directory.GetDirectories(_directory).ShouldBeEmpty("increments go with their snapshot");
    }

    [Test]
    public void A_broken_chain_stays_and_a_new_one_begins([Values] bool isMissing, [Values(0, 1)] int number)
    {
        var files = Enumerable.Range(0, 3).Select(_ => Save().GetProperty("file").GetString()!).ToList();
        if (isMissing) File.Delete(files[number]);
        else File.WriteAllBytes(files[number], File.ReadAllBytes(files[number])[..^1]);
        Save().GetProperty("incremental").GetBoolean().ShouldBeFalse();
        Save().GetProperty("incremental").GetBoolean().ShouldBeTrue();
        _cluster.Done("snapshot", "verify", _directory);
        File.Exists(files[2]).ShouldBeTrue();
    }

    [Test]
    public void A_second_saver_and_a_clock_that_is_behind_are_refused()
    {
        Save();
        var last = Save().GetProperty("file").GetString()!;
        using (File.Open(Path.Combine(_directory, SnapshotDirectory.LockName), FileMode.Open, FileAccess.Write, FileShare.None))
            Kvctl.Run(_token, "snapshot", "save", "--incremental", _directory).Error.ShouldContain("another command is saving");
        File.Copy(last, Path.Combine(Path.GetDirectoryName(last)!, "000002-20990101T000000.000Z.increment"));
        Kvctl.Run(_token, "snapshot", "save", "--incremental", _directory).Error.ShouldContain("Correct the clock");
        _cluster.Operate("snapshot", "verify", _directory, "--at", "latest").Error.ShouldContain("is dated 2099");
        _cluster.Done("snapshot", "verify", last);
    }

    private JsonElement Save(params string[] options)
    {
        var saved = Kvctl.Run(_token, ["snapshot", "save", "--incremental", _directory, "--json", .. options]);
        saved.ExitCode.ShouldBe(0, $"{saved}");
        return saved.Last;
    }
}
