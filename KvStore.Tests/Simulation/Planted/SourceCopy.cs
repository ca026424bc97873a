using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Simulation.Planted;

/// <summary>A changed copy of the sources in a temporary directory, and what is built from it. So the product itself needs no switches.</summary>
internal sealed class SourceCopy : IDisposable
{
    private const string ReleaseData = "KvStore.Tests/Releases";

    private static readonly string[] RootFiles = ["Directory.Build.props", "Directory.Packages.props", "global.json", ".editorconfig", "kvstore.sln"];
    private static readonly string[] Extensions = [".cs", ".csproj", ".props", ".txt", ".c", ".html", ".proto"];

    /// <param name="change">Returns the text that a file gets in the copy.</param>
    public SourceCopy(Func<SourceFile, string> change)
    {
        try
        {
            foreach (var file in Extensions.SelectMany(SourceFiles.With)) Write(file.Path, change(file));
            foreach (var file in RootFiles) Write(file, File.ReadAllText(Path.Combine(SourceFiles.Root, file)));
            foreach (var archive in System.IO.Directory.GetFiles(Path.Combine(SourceFiles.Root, ReleaseData), "*.gz", SearchOption.AllDirectories))
            {
                var target = Path.Combine(Directory, Path.GetRelativePath(SourceFiles.Root, archive));
                System.IO.Directory.CreateDirectory(Path.GetDirectoryName(target)!);
                File.Copy(archive, target);
            }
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

    /// <summary>Builds a project and what it uses, without the analyzers: the changes are mistakes or inventions, not style.</summary>
    /// <param name="options">Further ones of the compiler.</param>
    /// <returns>The directory of the result.</returns>
    /// <exception cref="InvalidOperationException">The changed sources do not compile.</exception>
    public string Build(string project, params string[] options)
    {
        string[] arguments =
        [
            "build", project, "-c", "Release", "-nologo", "-v", "quiet", "-clp:ErrorsOnly", "-p:TreatWarningsAsErrors=false",
            "-p:RunAnalyzers=false", "-p:EnforceCodeStyleInBuild=false", "-p:NoWarn=CS0162%3BCS0168%3BCS0219%3BCS8604", .. options,
        ];
        new ProcessRunner("dotnet", arguments) { Directory = Directory, Timeout = Timeout.InfiniteTimeSpan }.Output();
        return Path.Combine(Directory, project, "bin/Release/net10.0");
    }
}
