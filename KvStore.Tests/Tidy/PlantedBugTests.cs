using KvStore.Tests.Simulation.Planted;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Tidy;

/// <summary>Checks the planted bugs' source text quickly, because the full search would report a mismatch late.</summary>
public sealed class PlantedBugTests
{
    [Test]
    public void Every_planted_bug_fits_the_sources()
    {
        var edits = PlantedSources.ByFile(PlantedCatalogue.All);
        foreach (var file in edits)
        {
            var source = SourceFiles.With(".cs").Single(source => source.Path == file.Key).Text;
            Should.NotThrow(() => PlantedSources.Rewrite(source, file));
        }
    }
}
