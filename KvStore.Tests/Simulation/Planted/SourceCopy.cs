using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>A changed copy of the sources in a temporary directory, and what is built from it. So the product itself needs no switches.</summary>
internal sealed class SourceCopy : IDisposable
{
    private static readonly string[] RootFiles = ["Directory.Build.props", "Directory.Packages.props", "global.json", ".editorconfig"];
    private static readonly string[] Extensions = [".cs", ".csproj", ".props", ".txt", ".html", ".proto"];

    /// <param name="change">Returns the text that a file gets in the copy.</param>
    public SourceCopy(Func<SourceFile, string> change)
    {
        try
        {
            var product = Extensions.SelectMany(SourceFiles.With).Where(file => PlantedSources.Projects.Contains(file.Project));
            foreach (var file in product) Write(file.Path, change(file));
            foreach (var file in RootFiles) Write(file, File.ReadAllText(Path.Combine(SourceFiles.Root, file)));
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Directory { get; } = System.IO.Directory.CreateTempSubdirectory("kvd-sources-").FullName;

    public void Dispose() => System.IO.Directory.Delete(Directory, recursive: true);

    public void Write(string path, string text)
    {
        var target = Path.Combine(Directory, path);
        System.IO.Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        File.WriteAllText(target, text);
    }

    /// <summary>Builds kvd and its libraries without the analyzers: the changes are mistakes or inventions, not style.</summary>
    /// <param name="options">Further options of `dotnet build`.</param>
    /// <returns>The directory of the result.</returns>
    /// <exception cref="InvalidOperationException">The changed sources do not compile.</exception>
    public string Build(params string[] options)
    {
        string[] arguments = ["build", "KvStore.Daemon", $"@{SourceFiles.Root}/KvStore.Tests/unchecked.rsp", .. options];
        var compiler = Path.Combine(SourceFiles.Root, "packaging/compile.sh");
        new ProcessRunner(compiler, arguments) { Directory = Directory, Timeout = Timeout.InfiniteTimeSpan }.Output();
        return Path.Combine(Directory, "KvStore.Daemon/bin/Release/net11.0");
    }
}
