using System.IO.Compression;
using KvStore.Tests.Processes;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Manual;

/// <summary>
/// The guide's console program and ASP.NET service, built outside the sources from the NuGet packages, and run against a secured cluster. The analyzers of
/// Native AOT check them. With KVD_PUBLISH_AOT=1 they are also compiled by it, which takes minutes.
/// </summary>
[Slow]
[Parallelizable]
internal sealed class PackageTests
{
    private static readonly bool s_isNative = Environment.GetEnvironmentVariable("KVD_PUBLISH_AOT") == "1";
    private static readonly DateTimeOffset s_sourceDate = new(2026, 3, 4, 5, 6, 8, TimeSpan.Zero);

    private readonly string _directory = Directory.CreateTempSubdirectory("kvd-packages-").FullName;

    private static string Version => typeof(KvStore.Protocol.Client.KvClient).Assembly.GetName().Version!.ToString(3);

    [OneTimeSetUp]
    public void Pack()
    {
        var script = Path.Combine(SourceFiles.Root, "packaging/build-nuget.sh");
        var date = $"SOURCE_DATE_EPOCH={s_sourceDate.ToUnixTimeSeconds()}";
        Run("env", date, script, PathOf("feed"), "-p:RunAnalyzers=false");

        // The user's package cache may hold an older build with this version. So it supplies only the dependencies, which the build has just restored.
        var cache = Run("dotnet", "nuget", "locals", "global-packages", "--list").Split(": ")[1].Trim();
        File.WriteAllText(PathOf("nuget.config"), $"""
            <configuration>
              <packageSources><clear /><add key="feed" value="feed" /><add key="cache" value="{cache}" /></packageSources>
              <packageSourceMapping>
                <packageSource key="feed"><package pattern="KvStore.*" /></packageSource>
                <packageSource key="cache"><package pattern="*" /></packageSource>
              </packageSourceMapping>
            </configuration>
            """);
    }

    [OneTimeTearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    [TestCase("KvStore.Client", "KvStore.Protocol")]
    [TestCase("KvStore.Client.Hosting", "KvStore.Client.Hosting")]
    public void A_package_has_documentation_a_licence_and_symbols(string id, string assembly)
    {
        using var package = ZipFile.OpenRead(PathOf($"feed/{id}.{Version}.nupkg"));
        string[] wanted = ["README.md", $"lib/net11.0/{assembly}.dll", $"lib/net11.0/{assembly}.xml"];
        wanted.ShouldBeSubsetOf(package.Entries.Select(entry => entry.FullName));
        using var manifest = new StreamReader(package.GetEntry($"{id}.nuspec")!.Open());
        manifest.ReadToEnd().ShouldMatch("(?s)>MIT</license>.*<description>[^<]*kvd");
        using var symbols = ZipFile.OpenRead(PathOf($"feed/{id}.{Version}.snupkg"));
        symbols.GetEntry($"lib/net11.0/{assembly}.pdb").ShouldNotBeNull();
    }

    /// <summary>Otherwise the two builds of a release would differ.</summary>
    [Test]
    public void A_packages_files_have_the_date_of_the_sources(
        [Values("KvStore.Client", "KvStore.Client.Hosting")] string id, [Values("nupkg", "snupkg")] string extension)
    {
        using var package = ZipFile.OpenRead(PathOf($"feed/{id}.{Version}.{extension}"));
        package.Entries.Select(entry => entry.LastWriteTime.DateTime).Distinct().ShouldBe([s_sourceDate.DateTime]);
    }

    [Test]
    public void The_console_program_prints_what_the_guide_says()
    {
        var (usings, statements, types) = Examples.ProgramOf(Examples.Guide);
        var program = Build("hello", "Microsoft.NET.Sdk", "KvStore.Client", string.Join('\n', [.. usings, .. statements, .. types]));
        using var cluster = new KvdCluster(ClusterOptions.Secured).With("{shop}/1", "book");
        Run(program, cluster.TokenFor("shop", "{shop}/")).ShouldBe(ClientExampleTests.GuideOutput);
    }

    [Test]
    public async Task The_service_caches_reloads_locks_and_reports_its_health()
    {
        var program = Build("shop", "Microsoft.NET.Sdk.Web", "KvStore.Client.Hosting", Examples.Service);
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("{shop}/1", "book");
        File.WriteAllText(PathOf("token"), cluster.TokenFor("shop", "{shop}/"));
        cluster.OutputOf("put", "{shop}/config/Page/Title", "Books");
        var url = $"http://127.0.0.1:{KvdBinary.FreePort()}";
        using var service = new BackgroundProcess(
            $"KVCTL_TOKEN_FILE={PathOf("token")}", program, "--urls", url, "--contentRoot", PathOf("feed"));
        service.Prints("Application started");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri(url) };

        (await http.GetStringAsync("/title")).ShouldBe("Books");
        cluster.OutputOf("put", "{shop}/config/Page/Title", "Bücher");
        await Eventually.HoldsAsync(async () => await http.GetStringAsync("/title") == "Bücher");
        (await http.GetStringAsync("/price")).ShouldBe("12.50");
        (await http.GetStringAsync("/price")).ShouldBe("12.50 (cached)");
        (await Task.WhenAll(http.GetStringAsync("/report"), http.GetStringAsync("/report"))).ShouldBeUnique();
        await Eventually.HoldsAsync(async () => await http.GetStringAsync("/health") == "Healthy");
        service.Prints("Connected to kvd at").Signal(BackgroundProcess.SigTerm);
        service.End().ExitCode.ShouldBe(0);
    }

    private string PathOf(string name) => Path.Combine(_directory, name);

    /// <returns>The path of the executable.</returns>
    private string Build(string name, string sdk, string package, string source)
    {
        var project = Directory.CreateDirectory(PathOf(name)).FullName;
        File.WriteAllText($"{project}/Program.cs", source);
        File.WriteAllText($"{project}/{name}.csproj", $"""
            <Project Sdk="{sdk}">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <Nullable>enable</Nullable>
                <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
                <InvariantGlobalization>true</InvariantGlobalization>
                <IsAotCompatible>true</IsAotCompatible>
                <PublishAot>{s_isNative}</PublishAot>
                <EnableRequestDelegateGenerator>true</EnableRequestDelegateGenerator>
                <RestorePackagesPath>../packages</RestorePackagesPath>
              </PropertyGroup>
              <ItemGroup><PackageReference Include="{package}" Version="{Version}" /></ItemGroup>
            </Project>
            """);
        Run("dotnet", "publish", project, "-o", $"{project}/out", "-nologo", "-v", "quiet");
        File.Exists($"{project}/out/{name}.dll").ShouldBe(!s_isNative);
        return $"{project}/out/{name}";
    }

    private string Run(string program, params string[] arguments) =>
        new ProcessRunner(program, arguments) { Directory = _directory }.Output();
}
