using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>Chooses the planted bugs that a change may have hidden: it has touched their code, or their tests.</summary>
internal static class PlantedChoice
{
    /// <summary>Returns the uncommitted files, and then those of each commit from the newest on. Without git, it is empty.</summary>
    public static string[] ChangedFiles() =>
        new ProcessRunner("sh", "-c", "git diff --name-only HEAD; git log -200 --name-only --format=")
        {
            Directory = SourceFiles.Root,
        }.Run().Out.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Orders the bugs by the first of the files that concerns each.</summary>
    public static IEnumerable<PlantedBug> NearestTo(string[] files, IEnumerable<PlantedBug> bugs) =>
        bugs.OrderBy(bug => files.TakeWhile(file => !Concerns(file, bug)).Count());

    private static bool Concerns(string file, PlantedBug bug) =>
        bug.Edits.Any(edit => edit.File == file)
        || (file.EndsWith("Tests.cs", StringComparison.Ordinal)
            && bug.Story?.Split('.').Contains(Path.GetFileNameWithoutExtension(file)) == true);
}
