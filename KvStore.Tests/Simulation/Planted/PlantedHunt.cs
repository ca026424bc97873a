using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using KvStore.Tests.Processes;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>
/// Builds the sources with all planted bugs once, switches each on in a process of its own, and runs the simulation until a check finds
/// something, or for a bounded number of seeds. Of a bug with a story, it runs the tests that tell it. With none switched on nothing may be found.
/// </summary>
internal static partial class PlantedHunt
{
    private const int SecondsPerSeed = 30;

    /// <summary>Enough to see that the rewritten sources are right. Other tests run many more seeds of the same product.</summary>
    private const int SeedsWithoutBug = 5;
    private const string None = "(none)";

    /// <summary>The number of random Raft groups to run. One in a hundred finds a rare bug.</summary>
    private const int GroupsPerStory = 1_000;

    /// <summary>What became of one bug.</summary>
    /// <param name="CaughtBy">The check; null if it was not caught.</param>
    /// <param name="Seeds">How many were tried.</param>
    /// <param name="Evidence">The violation, or what was printed instead.</param>
    private sealed record Catch(string Name, string? CaughtBy, int Seeds, TimeSpan Took, string Evidence)
    {
        public bool IsRight => (CaughtBy is null) == (Name == None);

        public override string ToString() => string.Create(
            CultureInfo.InvariantCulture,
            $"{Name,-28} {CaughtBy ?? "nothing found",-18} {Seeds,6} {Took.TotalSeconds,6:F1}{(IsRight ? "" : "  WRONG: " + Evidence)}");
    }

    /// <param name="bugs">The bugs to find.</param>
    /// <param name="seeds">The maximum number of seeds for each bug.</param>
    /// <param name="first">The first seed.</param>
    /// <param name="threads">How many bugs are looked for at a time.</param>
    /// <param name="output">Gets a table, the evidence, and a last line "N passed, N failed".</param>
    /// <returns>Whether every bug was caught, and nothing was found without one.</returns>
    public static bool Run(IReadOnlyList<PlantedBug> bugs, int seeds, ulong first, int threads, TextWriter output)
    {
        output.WriteLine($"building the sources with {PlantedCatalogue.All.Count} planted bugs");
        using var build = new PlantedBuild(PlantedCatalogue.All);
        var catches = new List<Catch>();
        output.WriteLine($"{"bug",-28} {"caught by",-18} {"seeds",6} {"s",6}");
        var oneByOne = Partitioner.Create(Controls(bugs).Concat(bugs), EnumerablePartitionerOptions.NoBuffering);
        Parallel.ForEach(oneByOne, new ParallelOptions { MaxDegreeOfParallelism = threads }, bug =>
        {
            var start = bug.SeedRange == 0 ? first : bug.SeedRange + (first % Scenario.EtcdSeeds);
            var result = bug.Story is { } story
                ? Tell(build, bug.Name, story)
                : Hunt(build, bug.Name, bug.Name == None ? Math.Min(seeds, SeedsWithoutBug) : seeds, start);
            lock (catches)
            {
                catches.Add(result);
                output.WriteLine(result);
            }
        });
        output.WriteLine();
        foreach (var caught in catches.Where(c => c.CaughtBy is not null)) output.WriteLine($"{caught.Name}: {caught.Evidence}");
        var passed = catches.Count(c => c.IsRight);
        output.WriteLine($"{passed} passed, {catches.Count - passed} failed");
        return passed == catches.Count;
    }

    /// <summary>No bug at all: the seeds find nothing, and no story fails for another reason.</summary>
    private static IEnumerable<PlantedBug> Controls(IReadOnlyList<PlantedBug> bugs)
    {
        foreach (var range in bugs.Select(bug => bug.SeedRange).Prepend(0UL).Distinct())
            yield return new PlantedBug(None, "") { SeedRange = range };
        var stories = bugs.Select(bug => bug.Story).OfType<string>().Distinct().ToList();
        if (stories.Count > 0) yield return new PlantedBug(None, "") { Story = string.Join("|FullyQualifiedName~", stories) };
    }

    /// <summary>Runs the tests that tell the bug's story, of which one must fail.</summary>
    private static Catch Tell(PlantedBuild build, string bug, string story)
    {
        var start = Start(build, bug, "--no-ansi", "--progress", "off", "--filter", $"FullyQualifiedName~{story}");
        start.Variables["KVD_RAFT_SEEDS"] = $"{GroupsPerStory}";
        var watch = Stopwatch.StartNew();
        var text = start.Run().Out;
        var failed = FailedTest().Match(text);
        return new Catch(bug, failed.Success ? "story" : null, 1, watch.Elapsed, failed.Success ? failed.Value : text);
    }

    private static ProcessRunner Start(PlantedBuild build, string bug, params string[] arguments) =>
        new("dotnet", [build.Program, .. arguments])
        {
            Variables = { [PlantedSources.Variable] = bug == None ? "" : bug },
            Timeout = Timeout.InfiniteTimeSpan,
        };

    private static Catch Hunt(PlantedBuild build, string bug, int seeds, ulong first)
    {
        var start = Start(build, bug, "simulate", "--seeds", $"{seeds}", "--first", $"{first}", "--seconds", $"{SecondsPerSeed}", "--threads", "1", "--stop");
        var watch = Stopwatch.StartNew();
        var (status, text, _) = start.Run();
        var found = Violation().Match(text);
        var tried = found.Success ? (int)(ulong.Parse(found.Groups["seed"].Value, CultureInfo.InvariantCulture) - first) + 1 : seeds;
        var caughtBy = found.Success ? found.Groups["check"].Value : status is 0 or 1 ? null : $"exit status {status}";
        return new Catch(bug, caughtBy, tried, watch.Elapsed, found.Success ? found.Value : text);
    }

    /// <summary>The first one, with what it says.</summary>
    [GeneratedRegex("^failed .*(\n  .*){0,6}", RegexOptions.Multiline)]
    private static partial Regex FailedTest();

    /// <summary>Includes the indented continuation lines.</summary>
    [GeneratedRegex("^seed (?<seed>[0-9]+): (?<check>[a-z-]+): .*(\n  .*)*", RegexOptions.Multiline)]
    private static partial Regex Violation();
}
