using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Fallback;

[Parallelizable]
internal sealed class FallbackFileTests
{
    private static readonly KvException s_refusal = new(KvError.Unauthorized, "revoked");

    private readonly List<string> _warnings = [];
    private string _folder = "";
    private ClusterAnswer _answer;

    private string Location => Path.Combine(_folder, "kvd");

    public static ScanRecord[][] One(string key, string value) =>
        [[new(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), default, null)]];

    [SetUp]
    public void Create()
    {
        _folder = Directory.CreateTempSubdirectory("kvd-fallback-").FullName;
        _warnings.Clear();
        _answer = ClusterAnswer.Refused;
    }

    [TearDown]
    public void Delete() => Directory.Delete(_folder, recursive: true);

    [Test]
    public void A_copy_is_private_and_outlasts_a_token_rotation_and_new_endpoints()
    {
        Open().Load().ShouldBeNull();
        Open().Save(One("a/K", "old"));
        Open().Save(One("a/K", "new"));
        Open(secret: 2, endpoint: "other:1").Load()!.Records[0][0].ValueText.ShouldBe("new");
        new FileInfo(Location).UnixFileMode.ShouldBe(UnixFileMode.UserRead | UnixFileMode.UserWrite);
        Directory.GetFiles(_folder).ShouldBe([Location, $"{Location}.state"], ignoreOrder: true);
        _warnings.ShouldBeEmpty();
    }

    [TestCase("chmod 666", "its mode allows that")]
    [TestCase("chmod 620", "its mode allows that")]
    [TestCase("chown 4321", "its owner is the user 4321")]
    [TestCase("chmod 644", "^$")]
    public void A_copy_that_another_user_can_write_is_used_with_a_warning(string change, string warning)
    {
        if (change == "chown 4321" && !Environment.IsPrivilegedProcess) Assert.Ignore("chown needs root");
        Open().Save(One("a/K", "v"));
        Shell($"{change} kvd");
        Open().Load().ShouldNotBeNull();
        string.Concat(_warnings).ShouldMatch(warning);
    }

    [Test]
    public void The_format_does_not_change()
    {
        var origin = FallbackCopy.OriginOf(KvClientOptions.Parse("b:1,a:1"), ["a/"u8.ToArray()]);
        var copy = new FallbackCopy(origin, DateTimeOffset.FromUnixTimeSeconds(1), One("a/K", "v"));
        Convert.ToBase64String(copy.Encode()!)
            .ShouldBe("a3ZkLWZhbGxiYWNrAYILgG4Anl0tc7Vt/6d1hLnoAwAAAAAAAAEAAAADAGEvSwEAAAB2sFJOyQ==");
        copy.Describe(copy.SavedAt.AddHours(3)).ShouldBe("the fallback copy of 1970-01-01 00:00:01Z (3 h old)");
    }

    [Test]
    public void A_copy_serves_only_its_prefixes_and_its_cluster()
    {
        Open().Save(One("a/K", "v"));
        Open(prefix: "a").Load().ShouldBeNull();
        Open(pin: 2).Load().ShouldBeNull();
        Open(pin: 0).Save(One("a/K", "v"));
        Open(pin: 0, endpoint: "other:1").Load().ShouldBeNull();
        Open().Save(One("b", "v"));
        Open().Load().ShouldBeNull();
        _warnings.Count.ShouldBe(4);
    }

    [Test]
    public void Any_damage_gets_a_remedy_and_shows_no_value()
    {
        Open().Save(One("a/K", "hunter2"));
        var whole = File.ReadAllBytes(Location);
        for (var at = 0; at < whole.Length; at++)
        {
            byte[] flipped = [.. whole[..at], (byte)(whole[at] ^ 1), .. whole[(at + 1)..]];
            foreach (var damaged in (byte[][])[whole[..Math.Max(1, at)], flipped])
            {
                _warnings.Clear();
                File.WriteAllBytes(Location, damaged);
                Open().Load().ShouldBeNull();
                _warnings.ShouldHaveSingleItem().ShouldContain(at < FallbackCopy.Magic.Length ? "delete it" : "replaces");
                _warnings[0].ShouldNotContain("hunter");
            }
        }

        Open().Save(One("a/K", "v"));
        Open().Load().ShouldNotBeNull();
    }

    [TestCase("echo precious > kvd")]
    [TestCase("touch empty; ln -s empty kvd")]
    [TestCase("mkdir kvd")]
    [TestCase("mkfifo kvd")]
    [TestCase("ln -s valid kvd")]
    [TestCase("ln -s missing kvd")]
    public void Anything_else_at_the_path_is_left_alone(string command)
    {
        Open().Save(One("a/K", "v"));
        Shell($"mv kvd valid; {command}; ls -li --full-time -d kvd* valid > before");
        var file = Open();
        file.Load().ShouldBeNull();
        file.Save(One("a/K", "other"));
        file.OnAccepted(1);
        Refuse(file);
        Shell("ls -li --full-time -d kvd* valid | cmp - before; test ! -e missing");
        _warnings.ShouldHaveSingleItem().ShouldContain("name another path");
    }

    [Test]
    public void The_size_is_limited()
    {
        Open().Save(One("a/K", "v"));
        Open().Save(One("a/K", new string('x', FallbackCopy.MaxBytes)));
        _warnings.ShouldHaveSingleItem().ShouldContain("more than 8 MiB");
        Open().Load().ShouldNotBeNull();
        Shell("truncate -s 5G kvd");
        Open().Load().ShouldBeNull();
    }

    [Test]
    public void Only_a_sure_refusal_deletes_the_files_and_their_leftovers()
    {
        SaveAccepted();
        Open(isJob: true).Save(One("a/K", "untried"));
        Shell($"cp kvd kvd.kvd-new-{Guid.NewGuid():N}; touch kvd.kvd-new-notes");
        Refuse(Open(), new KvException(KvError.Unauthorized, "retired") { HasOtherKey = true });
        Refuse(Open(), new KvException(KvError.NoQuorum, "down"));
        foreach (var unsure in (FallbackFile[])[Open(pin: 0), Open(secret: 2), Open(prefix: "mistyped/")])
            Refuse(unsure).ShouldBeNull();
        Directory.GetFiles(_folder).Length.ShouldBe(5);
        Refuse(Open()).ShouldBeNull();
        Directory.GetFiles(_folder).ShouldBe([$"{Location}.kvd-new-notes"]);
    }

    [TestCase(1, "deleted the fallback file")]
    [TestCase(2, "a start in an outage would use it")]
    public void A_refusal_says_what_becomes_of_the_file(byte secret, string warning)
    {
        SaveAccepted();
        Refuse(Open(secret: secret));
        _warnings.ShouldHaveSingleItem().ShouldContain(warning);
    }

    [TestCase(false, ClusterAnswer.None)]
    [TestCase(true, ClusterAnswer.Accepted)]
    [TestCase(true, ClusterAnswer.WrongCluster)]
    [TestCase(true, ClusterAnswer.WrongCluster, ClusterAnswer.None)]
    public void A_refusal_that_the_recorded_cluster_does_not_repeat_keeps_the_copy(
        bool isOutage, params ClusterAnswer[] answers)
    {
        SaveAccepted();
        var file = Open();
        foreach (var answer in answers)
        {
            _answer = answer;
            (Refuse(file) is { Retryable: true }).ShouldBe(isOutage);
        }

        ValueOf(Open()).ShouldBe("proven");
    }

    [Test]
    public void A_save_by_an_older_release_voids_the_companions()
    {
        SaveAccepted();
        Open(isJob: true).Save(One("a/K", "untried"));
        File.WriteAllBytes(Location, (Open().Load()! with { Records = One("a/K", "old release") }).Encode()!);
        Refuse(Open()).ShouldBeNull();
        var service = Open();
        (ValueOf(service), ValueOf(Open(isJob: true))).ShouldBe(("old release", "old release"));
        service.MarkProven();
        ValueOf(Open(isJob: true)).ShouldBe("old release");
        Open(isJob: true).Save(One("a/K", "next"));
        (ValueOf(Open()), ValueOf(Open(isJob: true))).ShouldBe(("old release", "next"));
    }

    [TestCase("a/")]
    [TestCase("other/")]
    public void A_job_spares_proven_values_also_after_a_crash_within_a_save(string prefix)
    {
        SaveAccepted();
        var before = File.ReadAllBytes(Location);
        Open().Save(One("a/K", "lost"));
        File.WriteAllBytes(Location, before);
        Open(prefix, isJob: true).Save(One($"{prefix}K", "untried"));
        (ValueOf(Open()), ValueOf(Open(prefix, isJob: true))).ShouldBe(("proven", "untried"));
        _warnings.ShouldBeEmpty();
    }

    [TestCase("state")]
    [TestCase("untried")]
    public void Another_file_with_the_name_of_a_companion_is_left_alone(string ending)
    {
        Shell($"echo precious > kvd.{ending}");
        SaveAccepted();
        ValueOf(Open()).ShouldBe("proven");
        Open(isJob: true).Save(One("a/K", "untried"));
        _warnings[0].ShouldContain($"kvd.{ending}' beside the fallback file");
        Refuse(Open());
        File.ReadAllText($"{Location}.{ending}").ShouldBe("precious\n");
    }

    [Test]
    public void A_failure_reads_the_same_at_each_attempt() => PrivateFile
        .CauseOf(new IOException($"No space left on device : '/kvd.kvd-new-{Guid.NewGuid():N}'."))
        .ShouldBe("No space left on device : '/kvd'");

    private static string? ValueOf(FallbackFile file) => file.Load()?.Records[0][0].ValueText;

    private static KvException? Refuse(FallbackFile file, KvException? failure = null)
    {
        var outage = file.OutageBehindAsync(failure ?? s_refusal, CancellationToken.None).GetAwaiter().GetResult();
        file.DeleteIfRefused();
        return outage;
    }

    private void SaveAccepted()
    {
        var file = Open();
        file.OnAccepted(1);
        file.Save(One("a/K", "proven"));
    }

    private void Shell(string script) => SystemTool.Run("sh", "-ec", $"cd {_folder}; {script}");

    private FallbackFile Open(
        string prefix = "a/", uint pin = 1, byte secret = 1, string endpoint = "host:1", bool isJob = false)
    {
        var credentials = pin == 0 ? null : new Credentials(new KeyPin(0, pin), new[] { secret });
        var cluster = new KvClientOptions { Endpoints = [endpoint], Credentials = credentials };
        return new FallbackFile(Location, cluster, [Encoding.UTF8.GetBytes(prefix)], _warnings.Add)
        {
            SavesUntried = isJob,
            AskAgain = (_, _) => Task.FromResult(_answer),
        };
    }
}
