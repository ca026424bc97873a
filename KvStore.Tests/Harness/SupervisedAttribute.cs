using System.Collections.Concurrent;
using KvStore.Tests.Harness;
using NUnit.Framework;
using NUnit.Framework.Interfaces;
using NUnit.Framework.Internal;

[assembly: Supervised]

namespace KvStore.Tests.Harness;

/// <summary>Gives each test a time limit, fails it if one of its nodes crashed, and saves the evidence of a failure.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
internal sealed class SupervisedAttribute : Attribute, ITestAction
{
    private static readonly ConcurrentDictionary<ITest, Watchdog> s_watchdogs = new();

    public ActionTargets Targets => ActionTargets.Test;

    /// <summary>NUnit calls no action after a failed one-time set-up. So a fixture's cluster calls this at its end.</summary>
    public static void ReportFailedSetUp()
    {
        var result = TestExecutionContext.CurrentContext.CurrentResult;
        if (result is not { Test.IsSuite: true, ResultState: { Status: TestStatus.Failed, Site: FailureSite.SetUp } }) return;
        using var error = new StreamWriter(Console.OpenStandardError());
        error.Write(Evidence.Save(result.Test));
    }

    public void BeforeTest(ITest test)
    {
        s_watchdogs[test] = new Watchdog(test);
        CpuLedger.WorkFor(test.ClassName);
    }

    public void AfterTest(ITest test)
    {
        CpuLedger.WorkFor(null);
        CpuLedger.CollectChildren();
        s_watchdogs.TryRemove(test, out var watchdog);
        watchdog!.Dispose();
        var result = TestExecutionContext.CurrentContext.CurrentResult;
        if ((watchdog.Failure ?? FailureOf(test, result)) is { Length: > 0 } failure)
            result.SetResult(ResultState.Failure, failure + result.Message, result.StackTrace);
        TestProcesses.Forget(test);
    }

    private static string? FailureOf(ITest test, TestResult result)
    {
        if (TestProcesses.FirstCrashOf(test) is { } crash) return $"{crash}\n{Evidence.Save(test)}";
        return result.ResultState.Status == TestStatus.Failed ? Evidence.Save(test) : null;
    }
}
