using KvStore.Bench.Emulation;
using KvStore.Tests.Chaos.Runs;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Failures;
using KvStore.Tests.Processes.Services;
using KvStore.Tests.Qualification;
using KvStore.Tests.Qualification.Overload;
using KvStore.Tests.Simulation.Runs;
using Microsoft.Testing.Platform.Builder;

namespace KvStore.Tests;

/// <summary>`KvStore.Tests VERB ...` runs what is too long for a test; anything else goes to the test runner.</summary>
internal static class Program
{
    private const string CostsVariable = "KVD_TEST_COSTS";

    public static Task<int> Main(string[] args) => args switch
    {
        ["simulate", ..] => Task.FromResult(SimulateCommand.Run(args.AsSpan(1))),
        ["chaos", ..] => ChaosCommand.RunAsync(args[1..]),
        [QualifyCommand.Verb, ..] => QualifyCommand.RunAsync(args[1..]),
        [Emulator.Verb, var kind, .. var descriptors] => Task.FromResult(NarrowDisks.Emulate(kind, descriptors)),
        [StarvedPoolTests.Verb, var connection] => Task.FromResult(StarvedPoolTests.Run(connection)),
        [SpawnTests.Verb, var program] => Task.FromResult(SpawnTests.Run(program)),
        [ReportingTests.Verb, var connection, var prefix] =>
            Task.FromResult(ReportingTests.RunProgram(connection, prefix)),
        _ => RunTestsAsync(args),
    };

    private static async Task<int> RunTestsAsync(string[] args)
    {
        // The runners that tests start must not write the file, too.
        var costs = Environment.GetEnvironmentVariable(CostsVariable);
        Environment.SetEnvironmentVariable(CostsVariable, null);
        var builder = await TestApplication.CreateBuilderAsync(args);
        SelfRegisteredExtensions.AddSelfRegisteredExtensions(builder, args);
        using var tests = await builder.BuildAsync();
        var status = await tests.RunAsync();
        if (costs is not null) CpuLedger.Save(costs);
        return status;
    }
}
