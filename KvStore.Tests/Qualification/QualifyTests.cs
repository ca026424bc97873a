using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Qualification;

[Parallelizable]
internal sealed class QualifyTests
{
    [TestCase("soak sook")]
    [TestCase("years --minutes 5")]
    [TestCase("soak --minutes")]
    [TestCase("soak --minutes 2")]
    public void Wrong_arguments_fail_before_the_build(string arguments)
    {
        var message = Should.Throw<FormatException>(() => QualifyOptions.Parse(arguments.Split(' '))).Message;
        RefusalOf(arguments).ShouldStartWith($"build.sh: {message}");
    }

    [Test]
    public void The_script_knows_the_same_parts() =>
        RefusalOf("none").ShouldEndWith($"the parts are: {string.Join(' ', QualifyOptions.Parse().Parts)}\n");

    [Test]
    public async Task A_part_without_checks_fails() =>
        (await FailuresOfAsync(new(Eventually.Deadline, _ => Task.CompletedTask)))
            .ShouldBe(["the part checks something"]);

    [Test]
    public async Task A_part_that_throws_fails() =>
        (await FailuresOfAsync(new(Eventually.Deadline, _ => throw new IOException())))
            .ShouldBe(["the part runs to its end"]);

    [Test]
    public async Task A_part_fails_at_its_time_limit() =>
        (await FailuresOfAsync(new(TimeSpan.FromMilliseconds(10), new TaskCompletionSource().Task.WaitAsync)))
            .ShouldHaveSingleItem().ShouldStartWith("the part ends within");

    private static string RefusalOf(string arguments)
    {
        var result = new ProcessRunner($"{SourceFiles.Root}/build.sh", ["qualify", .. arguments.Split(' ')]).Run();
        result.ExitCode.ShouldBe(2);
        return result.Error;
    }

    private static async Task<IReadOnlyList<string>> FailuresOfAsync(Part part) =>
        (await PartResult.OfAsync(part, new Checks(TextWriter.Null), "", CancellationToken.None)).Failures;

    private sealed record Part(TimeSpan TimeLimit, Func<CancellationToken, Task> Run) : IPart
    {
        public Task RunAsync(Checks checks, string directory, CancellationToken stop) => Run(stop);
    }
}
