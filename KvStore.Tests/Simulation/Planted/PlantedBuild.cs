namespace KvStore.Tests.Simulation.Planted;

/// <summary>The tests, built from a copy of the sources that has every bug of the catalogue in it.</summary>
internal sealed class PlantedBuild : IDisposable
{
    private readonly SourceCopy _sources;

    /// <summary>Copies, rewrites and builds: about a minute.</summary>
    /// <exception cref="InvalidOperationException">A place was not found, or the rewritten sources do not compile.</exception>
    public PlantedBuild(IReadOnlyList<PlantedBug> bugs)
    {
        var edits = PlantedSources.ByFile(bugs);
        _sources = new SourceCopy(file => edits.Contains(file.Path) ? PlantedSources.Rewrite(file.Text, edits[file.Path]) : file.Text);
        try
        {
            foreach (var project in PlantedSources.Projects) _sources.Write($"{project}/Planted.cs", PlantedSources.SwitchClass(project, bugs));
            Program = Path.Combine(_sources.Build("KvStore.Tests"), "KvStore.Tests.dll");
        }
        catch
        {
            _sources.Dispose();
            throw;
        }
    }

    /// <summary>What `dotnet` runs, with <see cref="PlantedSources.Variable"/> naming the bug that is to be on.</summary>
    public string Program { get; }

    public void Dispose() => _sources.Dispose();
}
