using System.Text.RegularExpressions;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Harness;

/// <summary>Runs tests that fail on purpose in another test runner, and reads what it reports.</summary>
[Slow]
[Parallelizable]
internal sealed class SupervisionTests
{
    private const string Variable = "KVD_FAIL_ON_PURPOSE";
    private const int SigAbrt = 6;

    /// <summary>The fixtures below exist only in that runner.</summary>
    public static int[] OnlyOnPurpose => Environment.GetEnvironmentVariable(Variable) is null ? [] : [1];

    [Test]
    public void Each_kind_of_failure_names_its_cause_and_keeps_the_logs_and_the_status()
    {
        string[] arguments = [typeof(Failing).Assembly.Location, "--no-ansi", "--filter", "FullyQualifiedName~SupervisionTests+Failing"];
        var run = new ProcessRunner("dotnet", arguments) { Variables = { [Variable] = "1" } }.Run();
        var output = run.Out + run.Error;
        run.ExitCode.ShouldNotBe(0, output);

        ShouldReport(output, nameof(Failing.Asserts), "should be");
        ShouldReport(output, nameof(Failing.Crashes_during_a_wait), "n2 has crashed with status 134");
        ShouldReport(output, nameof(Failing.Crashes_unnoticed), "n2 has crashed with status 134");
        ShouldReport(output, nameof(Failing.Hangs), "exceeded its time limit of 5 s");
        ShouldReport(output, nameof(Failing.Misses_a_deadline), "the last result: 41");
        ShouldReport(output, nameof(Failing.Spins), "It cannot be interrupted");
    }

    private static void ShouldReport(string output, string test, string cause)
    {
        var report = Regex.Match(output, $@"(?ms)^failed (\S+\.)?{test}\b.*?(?=^failed |\z)").Value;
        // CI repeats only the first lines of a failure.
        report.ShouldContain(cause, customMessage: string.Join('\n', [.. output.Split('\n').TakeLast(4), output]));
        var folder = Regex.Match(report, $"{Evidence.Heading}(.*)").Groups[1].Value;
        File.ReadAllText($"{folder}/1-n1.log").ShouldContain("listens on");
        File.ReadAllText($"{folder}/status.txt").ShouldMatch("1-n1: running at .*\n(healthy|degraded)");
        Directory.Delete(folder, recursive: true);
    }

    [TestFixtureSource(typeof(SupervisionTests), nameof(OnlyOnPurpose))]
    internal sealed class Failing(int one)
    {
        private KvdCluster _cluster = null!;

        [OneTimeSetUp]
        public void Start() => _cluster = new KvdCluster(ClusterOptions.Default);

        [OneTimeTearDown]
        public void Stop() => _cluster.Dispose();

        [Test]
        public void Asserts() => one.ShouldBe(2);

        [Test]
        public void Crashes_during_a_wait()
        {
            using var cluster = new KvdCluster(ClusterOptions.Default);
            cluster["n2"].Signal(SigAbrt);
            Eventually.Holds(() => false, TimeSpan.MaxValue);
        }

        [Test]
        public void Crashes_unnoticed()
        {
            using var cluster = new KvdCluster(ClusterOptions.Default);
            cluster["n2"].Signal(SigAbrt);
            cluster["n2"].Stop();
        }

        [Test]
        [TimeLimit(5)]
        public Task Hangs() => new TaskCompletionSource().Task;

        [Test]
        public void Misses_a_deadline() => Eventually.Holds(() => 41, answer => answer == 42, TimeSpan.Zero);

        /// <summary>It ends the run, and NUnit runs tests in the order of their names.</summary>
        [Test]
        [TimeLimit(2)]
        public void Spins()
        {
            while (one == 1) Thread.SpinWait(1_000);
        }
    }
}
