using System.Text;
using KvStore.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>Environment files that were written for, or are read by, a shell or a dotenv library.</summary>
internal sealed class EnvDialectTests
{
    [TestCase("env", @"^app\.example$", "^app.example$", "drops a backslash")]
    [TestCase("env", "D:\\\nPORT=8080", "D:PORT=8080", "joins the next line")]
    [TestCase("env", "D:\\\n  export PORT = 1", "D:  export PORT = 1", "joins the next line")]
    [TestCase("env", @"D:\", "D:", "joins the next line")]
    [TestCase("env", "\"pg://${HOST}/shop\"", "pg://${HOST}/shop", "--format dotenv to expand")]
    [TestCase("env", "$HOST", "$HOST", "a reference stays text")]
    [TestCase("env", @"""one\ntwo""", @"one\ntwo", "--format dotenv to decode")]
    [TestCase("env", "1 MAX=9", "1 MAX=9", "a further assignment")]
    [TestCase("env", "1;MAX=9", "1;MAX=9", "a further assignment")]
    [TestCase("env", "17;", "17;", "a ; or")]
    [TestCase("env", "$(hostname)", "$(hostname)", "Write their result")]
    [TestCase("env", "\"`id`\"", "`id`", "Write their result")]
    [TestCase("env", "~/data", "~/data", "Write their result")]
    [TestCase("env", "“shop”", "“shop”", "typographic")]
    [TestCase("env", "8080  #it's the port", "8080", "dropped as a comment")]
    [TestCase("env", "'pass'#word", "pass", "dropped as a comment")]
    [TestCase("dotenv", "${PATH}", "${PATH}", "set NAME in an earlier line")]
    [TestCase("dotenv", "$HOST", "$HOST", "Write it as ${NAME}")]
    [TestCase("dotenv", "$(hostname)", "$(hostname)", "Write their result")]
    [TestCase("dotenv", "pass#word", "pass#word", "# is part of the value")]
    [TestCase("dotenv", @"""tea\$pot""", @"tea\$pot", "--format env to drop")]
    [TestCase("dotenv", @"\${HOST}", @"\${HOST}", "--format env to drop")]
    public async Task A_doubt_has_the_line_and_the_name_but_no_value(
        string format, string text, string value, string warning)
    {
        await ImportAsync(format, text, value, ExitCode.Done, "--yes");
        var error = await ImportAsync(format, text, value: null, ExitCode.Usage);
        error.ShouldStartWith("kvctl: line 2: A: ");
        error.ShouldContain(warning);
        error.ShouldNotContain(value);
    }

    [TestCase("env dotenv", "\"Corner shop\"  # it's shown", "Corner shop")]
    [TestCase("env dotenv", @"'O'\''Neil'\'", "O'Neil'")]
    [TestCase("env dotenv", @"'${HOST} $(id) \n B=1; # x'", @"${HOST} $(id) \n B=1; # x")]
    [TestCase("env dotenv", @"'D:\'", @"D:\")]
    [TestCase("env dotenv", "Server=a;Database=b -Dx=5$", "Server=a;Database=b -Dx=5$")]
    [TestCase("env dotenv", "2\n\ufeffA=2", "2")]
    [TestCase("env", "one \\\n  --two=2", "one   --two=2")]
    [TestCase("env", @"""\$HOST \\n""", @"$HOST \n")]
    [TestCase("dotenv", @"^app\.example\.org$", @"^app\.example\.org$")]
    [TestCase("dotenv", "D:\\\nPORT=8080", @"D:\")]
    [TestCase("dotenv", "\"pg://${HOST}:${PORT:-5432}/${HOST:-x}\"", "pg://db1:5432/db1")]
    [TestCase("dotenv", @"""a\nb\t\""\\n\d""", "a\nb\t\"\\n\\d")]
    [TestCase("dotenv", @"'it\'s'", "it's")]
    [TestCase("env dotenv", "8080 # the port", "8080")]
    public async Task A_clear_line_gets_no_warning(string formats, string text, string value)
    {
        foreach (var format in formats.Split(' ')) (await ImportAsync(format, text, value)).ShouldBe("", format);
    }

    [Test]
    public async Task One_run_names_all_doubtful_lines()
    {
        var error = await ImportAsync("env", "C:\\dir\nB=$x\nno value\nD='a' b", value: null, ExitCode.Unclassified);
        foreach (var line in (string[])["line 2: A", "line 3: B", "line 4: ", "line 5: D"]) error.ShouldContain(line);
    }

    [Test]
    public async Task References_and_messages_have_a_limit()
    {
        var text = "x" + string.Concat(Enumerable.Repeat("\nA=${A}${A}", 1_000));
        var error = await ImportAsync("dotenv", text, value: null, ExitCode.Unclassified);
        error.ShouldContain("more than 1 MiB");
        error.Split('\n').Length.ShouldBeLessThan(210);
    }

    [Test]
    public async Task An_import_names_what_exec_will_refuse() =>
        (await ImportAsync("env", "1\nENV=production\nJAVA_OPTS=-Xmx1g\nPYTHONPATH=/srv", "1"))
        .ShouldContain("--allow ENV --allow JAVA_OPTS --allow PYTHONPATH ");

    [TestCase("tea$pot", "'tea$pot'", false)]
    [TestCase("{\"a\": \"b\\n\"}", "'{\"a\": \"b\\n\"}'", false)]
    [TestCase("Zürich", "Zürich", false)]
    [TestCase("a\u00a0", "'a\u00a0'", false)]
    [TestCase("O'Neil", "\"O'Neil\"", false)]
    [TestCase("it's $5", "\"it's \\$5\"", true)]
    [TestCase("${A}", "'${A}'", true)]
    [TestCase(@"\\host", @"'\\host'", true)]
    public async Task An_export_suits_dotenv_readers_or_warns(string value, string written, bool warns)
    {
        await using var node = ScriptedNode.Whole();
        await CtlRun.AtAsync(node, "put", "s/db/pw", value);
        await CtlRun.AtAsync(node, "put", "s/db/", "");
        var run = await CtlRun.AtAsync(node, "export", "s/", "--format", "env", "--map-names", "--local");
        (run.Out, run.Error.Contains("may misread DB_PW")).ShouldBe(($"DB_PW={written}\n", warns));
    }

    /// <summary>Imports A=TEXT as the second line, and returns the messages.</summary>
    /// <param name="value">What A must be. Null if the file must be refused.</param>
    private static async Task<string> ImportAsync(
        string format, string text, string? value, int status = ExitCode.Done, params string[] options)
    {
        await using var node = ScriptedNode.Whole();
        var run = await CtlRun.OfAsync(
            ["import", "-", "--format", format, "--endpoints", node.Address, "--timeout", "30s", .. options], [],
            Encoding.UTF8.GetBytes($"HOST=db1\nexport A={text}\n"));
        run.Code.ShouldBe(status, run.Error);
        (await CtlRun.AtAsync(node, "get", "A", "--raw")).Out.ShouldBe(value ?? "");
        return run.Error;
    }
}
