using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

[Slow]
public sealed class ClientExampleTests
{
    internal const string GuideOutput = """
        hello
        put {shop}/greeting = hello
        delete {shop}/greeting
        Only one process is here at a time.
        User { Name = Ada, Visits = 1 }
        True
        1
        {shop}/user/42
        {shop}/log
        {shop}/user/42
        n1 is Up
        n2 is Up
        n3 is Up

        """;

    [Test]
    public async Task The_first_program_runs_against_the_fixture_of_the_guide()
    {
        using var fixture = new KvdFixture(KvdBinary.Path);
        using var output = new StringWriter();
        await new ClientExamples(output).FirstProgram([fixture.Connection]);
        output.ToString().ShouldBe("hello\n");
    }

    [Test]
    public async Task The_examples_do_what_the_manual_says()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured).With("{shop}/1", "book");
        using var output = new StringWriter();
        var examples = new ClientExamples(output);

        var shop = cluster.TokenFor("shop", "{shop}/");

        await examples.UseTheClient([shop]);

        output.ToString().ShouldBe(GuideOutput);
        cluster.Operate("get", "{shop}/book/stock", "{shop}/order/7", "{shop}/log", "{shop}/report/runs").Out.ShouldBe("9\npaid\nopened;\n1\n");
    }
}
