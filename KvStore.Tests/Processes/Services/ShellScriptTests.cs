using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>Backups and imports with the redirections of a real shell.</summary>
[Parallelizable]
internal sealed class ShellScriptTests : ServiceFixture
{
    [TestCase("kvctl snapshot save - > $f 2>&1; kvctl snapshot verify $f", 0, "complete and intact")]
    [TestCase("kvctl snapshot save - 2>&1 | kvctl snapshot verify -", 0, "complete and intact")]
    [TestCase("kvctl snapshot save - 2>&1 > $f", 0, "standard output: complete")]
    [TestCase("kvctl snapshot save - 2>&1 >> $f", 0, "standard output: complete")]
    [TestCase("date > $f; kvctl snapshot save - 2>&1 > $f", 0, "standard output: complete")]
    [TestCase("script -qec \"kvctl snapshot save - >> $f\" /dev/null", 0, "standard output: complete")]
    [TestCase("date > $f; kvctl snapshot save - 2>&1 >> $f", 2, "has other bytes already")]
    [TestCase("{ date; kvctl snapshot save -; } > $f 2>&1; s=$?; cat $f; exit $s", 2, "has other bytes already")]
    [TestCase("kvctl snapshot save /dev/stdout 2>&1", 1, "or - for standard output")]
    public void No_message_gets_into_a_snapshot(string script, int status, string printed)
    {
        var result = Shell($"f=$(mktemp); trap 'rm $f' EXIT; {script}");
        result.ExitCode.ShouldBe(status, result.ToString());
        result.Out.ShouldContain(printed);
    }

    [TestCase("", "", "live")]
    [TestCase(""",{"key":"Yg=="}""", "--yes", "live")]
    [TestCase(""",{"key":"Yg=="}""", "--allow-empty", "")]
    [TestCase(""",{"key":"Yg==","value":"eA=="}""", "", "")]
    public void An_export_of_etcd_without_values_replaces_none(string more, string option, string value)
    {
        var result = Shell($$"""
            kvctl put $KEY/a live --timeout 30s
            echo '{"kvs":[{"key":"YQ=="}{{more}}]}' | kvctl import - --prefix $KEY/ {{option}}
            """);
        (result.ExitCode, ValueOf($"{Key}/a")).ShouldBe((value == "live" ? 10 : 0, value), result.Error);
        result.Error.Contains("--allow-empty").ShouldBe(value == "live");
        (ValueOf($"{Key}/b") is null).ShouldBe(more == "");
    }
}
