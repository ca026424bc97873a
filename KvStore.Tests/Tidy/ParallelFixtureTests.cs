using System.Text.RegularExpressions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>A fixture that runs beside others must not depend on anything that they share.</summary>
internal sealed partial class ParallelFixtureTests
{
    private static IEnumerable<SourceFile> Fixtures =>
        SourceFiles.With(".cs").Where(file => file.Project == "KvStore.Tests" && file.Path.EndsWith("Tests.cs", StringComparison.Ordinal));

    [Test]
    public void In_memory_fixtures_need_no_real_time_no_kvd_and_no_process_wide_state()
    {
        var inMemory = Fixtures.Where(file => InMemoryFixturesAttribute.Covers(file.Path.Replace('/', '.')))
            .Where(file => !OptsOut().IsMatch(file.Text)).ToList();
        inMemory.ShouldNotBeEmpty();
        inMemory.Where(file => RealTime().IsMatch(file.Text) || ProcessWideState().IsMatch(file.Text)).Select(file => file.Path)
            .ShouldBeEmpty("mark these fixtures [NonParallelizable]");
    }

    [Test]
    public void Parallel_fixtures_need_no_process_wide_state()
    {
        var parallel = Fixtures.Where(file => OptsIn().IsMatch(file.Text)).ToList();
        parallel.ShouldNotBeEmpty();
        parallel.Where(file => ProcessWideState().IsMatch(file.Text)).Select(file => file.Path).ShouldBeEmpty("remove [Parallelizable] from these fixtures");
    }

    /// <summary>NUnit ignores the attribute there, and runs the cases beside other fixtures.</summary>
    [Test]
    public void No_test_with_parameters_opts_out_alone() =>
        typeof(ParallelFixtureTests).Assembly.GetTypes().SelectMany(type => type.GetMethods())
            .Where(method => method.IsDefined(typeof(NonParallelizableAttribute), false) && method.GetParameters().Length > 0)
            .ShouldBeEmpty("mark their fixtures [NonParallelizable] instead");

    /// <summary>NUnit gives it the attributes of the enclosing type first, and ignores the second.</summary>
    [Test]
    public void No_nested_fixture_opts_out_alone() =>
        typeof(ParallelFixtureTests).Assembly.GetTypes()
            .Where(type => type.IsNested && type.IsDefined(typeof(NonParallelizableAttribute), false))
            .ShouldBeEmpty("give these fixtures their own files");

    [GeneratedRegex(@"^\[NonParallelizable\]", RegexOptions.Multiline)]
    private static partial Regex OptsOut();

    [GeneratedRegex(@"^\[Parallelizable", RegexOptions.Multiline)]
    private static partial Regex OptsIn();

    [GeneratedRegex(@"\b(KvdBinary|KvdCluster|KvdProcess|Kvctl\.Run|Eventually\.|SpinUntil|Elapsed\.Should)|\.Wait(Async)?\(TimeSpan")]
    private static partial Regex RealTime();

    [GeneratedRegex(@"\b(GC\.(Get|Collect)|NoDescriptors|SetEnvironmentVariable|SetCurrentDirectory|Console\.Set)")]
    private static partial Regex ProcessWideState();
}
