using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>`--age-identity` with the real age, which is installed for the slow tier.</summary>
[Parallelizable]
[Slow]
internal sealed class EncryptedValueTests : ServiceFixture
{
    private string Own => Cluster.PathOf("own");

    [OneTimeSetUp]
    public void CreateIdentities()
    {
        if (!SystemTool.Exists("age")) Assert.Ignore("age is not installed");
        foreach (var name in (string[])["own", "other"]) SystemTool.Run("age-keygen", "-o", Cluster.PathOf(name));
    }

    [Test]
    public void Get_prints_the_exact_clear_text_of_each_form_and_other_values_as_they_are()
    {
        var result = Script("""
            head -c 3000000 /dev/urandom > large
            age -e -i own large | put large
            (echo; echo one | age -a -e -i own; echo) | sed 's/$/\r/' | put pasted
            printf '' | age -e -i own | put empty
            printf two | put plain
            kvctl get $KEY/large --raw --age-identity own | cmp - large
            kvctl get $KEY/{pasted,empty,plain,missing} --default three --age-identity own
            kvctl get $KEY/large --raw | cmp - <(kvctl get $KEY/large --raw --age-identity own) -s || echo stored
            """);
        (result.Out, result.Error).ShouldBe(("one\n\ntwo\nthree\nstored\n", ""));
    }

    [Test]
    public void Exec_decrypts_the_values_that_win_and_drops_the_line_break_of_a_single_line()
    {
        var result = Script("""
            echo one | age -e -i own | put A
            printf 'two\nlines\n' | age -a -e -i own | put B
            echo production | age -e -i other | put C
            printf staging | put staging/C
            kvctl exec --env $KEY/ --env $KEY/staging/ --age-identity own -- sh -c 'echo "$A|$B|$C"'
            """);
        (result.Out, result.Error).ShouldBe(("one|two\nlines\n|staging\n", ""));
    }

    [Test]
    public void Values_and_identities_are_read_as_editors_and_shells_leave_them()
    {
        var result = Script("""
            (printf '\xef\xbb\xbf'; echo one | age -a -e -i own) | put A
            echo $(echo two | age -a -e -i own) | put B
            sed 's/$/ \r/' own | iconv -t UTF-16 > saved
            kvctl exec --env $KEY/ --age-identity saved -- sh -c 'echo $A $B; ls -l /proc/$$/fd | grep -c memfd:kvctl'
            """);
        (result.Out, result.Error).ShouldBe(("one two\n0\n", ""));
    }

    [TestCase("age", "age-keygen -y own > $ID.pub; age -p -a -o $ID own", "Enter passphrase (|Confirm passphrase|Enter passphrase:")]
    [TestCase("ssh-keygen", "ssh-keygen -q -t ed25519 -a 1 -N sesame -f $ID", "passphrase")]
    public void The_passphrase_of_an_identity_is_asked_once(string tool, string creation, string prompts)
    {
        if (!SystemTool.Exists(tool)) Assert.Ignore($"{tool} is not installed");
        var script = $"""
            set -e; cd {Path.GetDirectoryName(Own)}; {creation}
            for name in A B; do echo clear$name | age -R $ID.pub | kvctl put -q $KEY/$name - --timeout 30s; done
            kvctl exec --env $KEY/ --age-identity $ID -- sh -c 'echo $A $B'
            """;
        using var terminal = new BackgroundProcess(
            $"KVCTL_ENDPOINTS={Cluster.Endpoints}", $"KEY={Key}", $"ID=locked-{tool}", "SHELL=/bin/sh",
            "script", "-qec", script, "/dev/null");
        foreach (var prompt in prompts.Split('|')) terminal.Prints(prompt).Type("sesame\n");
        terminal.Prints("clearA clearB").End().ExitCode.ShouldBe(0);
    }

    [TestCase("(echo note; echo hunter2 | age -a -e -i own)", "own", 5, "other text beside the armor")]
    [TestCase("echo hunter2 | age -e -i other", "own", 5, "/A': cannot decrypt.*age-keygen -y")]
    [TestCase("yes hunter2 | head -c 100000 | age -e -i own | head -c -1", "own", 5, "encrypt the value again")]
    [TestCase(@"printf 'hunter2\0' | age -e -i own", "own", 5, "NUL byte")]
    [TestCase("yes hunter2 | head -c 200000 | age -e -i own", "own", 5, "at most 128 KiB")]
    [TestCase("echo hunter2 > wrong; head -c 500000 /dev/zero | age -e -i own", "wrong", 5, "is an identity file")]
    [TestCase("echo plain", "missing", 1, "cannot read 'missing'.*age-keygen")]
    [TestCase("echo plain", "<(cat own)", 1, "not a regular file")]
    [TestCase("echo plain", "AGE-SECRET-KEY-1hunter2", 1, "takes a path")]
    public void The_command_does_not_start_and_the_error_has_no_clear_text(
        string value, string identity, int status, string error)
    {
        var result = Script($"{value} | put A; kvctl exec --env $KEY/ --age-identity {identity} -- echo started");
        (result.ExitCode, result.Out).ShouldBe((status, ""), result.Error);
        result.Error.ShouldMatch($"(?s){error}");
        result.Error.ShouldNotContain("hunter2");
    }

    [Test]
    public void Get_prints_nothing_of_a_damaged_value_and_not_the_default()
    {
        var result = Script("""
            yes hunter2 | head -c 100000 | age -e -i own | head -c -1 | put A
            kvctl get $KEY/A --age-identity own --default none
            """);
        (result.ExitCode, result.Out).ShouldBe((1, ""));
        result.Error.ShouldContain("/A: bad_file: cannot decrypt");
    }

    [Test]
    public void A_missing_age_is_named_and_is_not_taken_from_the_working_directory()
    {
        var result = Script("""
            mkdir $$; cd $$; cp /bin/true age
            program=$(command -v kvctl); PATH=/nonexistent $program get $KEY --age-identity ../own
            """);
        result.ExitCode.ShouldBe(1);
        result.Error.ShouldContain("apt install age");
    }

    [Test]
    public void A_variable_lacks_the_suffix_of_its_age_file()
    {
        var result = Script("""
            show() { kvctl exec --env $KEY/ --age-identity own "$@" -- sh -c 'echo "$A|$A_AGE|$MAX"'; }
            echo one | age -e -i own | put A.age
            show
            printf 7 | put max.age
            show --map-names
            printf two | put A
            show --map-names
            show
            """);
        (result.ExitCode, result.Out).ShouldBe((5, "one||\none|one|\ntwo|one|\n"));
        result.Error.ShouldContain("/A.age': it would be A");
    }

    [TestCase("printf 'ENC[AES256_GCM,data:YWJj]'", "--age-identity own", "with sops.*encrypt it with age", "ENC[")]
    [TestCase("echo one | age -a -e -i own", "", "with age.*--age-identity FILE", "-----BEGIN AGE")]
    public void Exec_passes_ciphertext_on_only_with_yes(string writer, string options, string error, string start)
    {
        var refused = Script($"{writer} | put A; kvctl exec --env $KEY/ {options} -- printenv A");
        (refused.ExitCode, refused.Out).ShouldBe((5, ""));
        refused.Error.ShouldMatch($"(?s){error}.*--yes");
        Script($"kvctl exec --env $KEY/ {options} --yes -- printenv A").Out.ShouldStartWith(start);
    }

    [Test]
    public void The_limit_of_all_variables_counts_the_stored_bytes()
    {
        var result = Script("""
            mkdir $$; for name in {A..I}; do yes | head -c 100000 | age -a -e -i own > $$/$name; done
            kvctl sync $$ $KEY/ > /dev/null
            kvctl exec --env $KEY/ --age-identity own -- echo started
            """);
        result.Error.ShouldContain("more than 1 MiB");
    }

    [Test]
    public void Only_a_new_clear_text_restarts_the_command()
    {
        Store("one", "own");
        var identity = Cluster.PathOf("copy");
        File.Copy(Own, identity);
        using var service = Start(
            "exec", "--env", $"{Key}/", "--age-identity", identity, "--restart-on-change", "--",
            "sh", "-c", "echo $A $B; exec sleep 600").Prints("one\n");
        Store("one", "own");
        Store("wrong", "other");
        service.Prints("keeps its old variables").Prints("no identity matched");
        Store("two", "own");
        service.Prints("two\n");

        File.Delete(identity);
        Run("put", $"{Key}/B", "plain").ExitCode.ShouldBe(0);
        service.Prints("two plain\n");
        Store("three", "own");
        service.Prints("is an identity file").Signal(BackgroundProcess.SigTerm);
        service.End().Out.ShouldBe("one\ntwo\ntwo plain\n");
        service.Error.ShouldNotContain("two");
    }

    private void Store(string clear, string identity) =>
        Script($"echo {clear} | age -e -i {identity} | put A").ExitCode.ShouldBe(0);

    private ProcessResult Script(string script) => Shell(
        $"set -e; cd {Path.GetDirectoryName(Own)}; put() {{ kvctl put -q $KEY/$1 - --timeout 30s; }}\n{script}");
}
