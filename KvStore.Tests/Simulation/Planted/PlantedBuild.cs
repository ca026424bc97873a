using KvStore.Tests.Processes;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>A copy of the running tests, with a build of the product that contains every bug of the catalogue.</summary>
internal sealed class PlantedBuild : IDisposable
{
    private static readonly string[] s_assemblies = ["KvStore.Protocol", "KvStore.Core", "kvd"];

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
            var product = _sources.Build();
            var tests = Path.Combine(_sources.Directory, "tests");
            new ProcessRunner("cp", "-R", AppContext.BaseDirectory, tests).Output();
            foreach (var file in s_assemblies.SelectMany(name => (string[])[$"{name}.dll", $"{name}.pdb"]))
                File.Copy(Path.Combine(product, file), Path.Combine(tests, file), overwrite: true);
            Program = Path.Combine(tests, "KvStore.Tests.dll");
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
