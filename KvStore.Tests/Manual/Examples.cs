using System.Text.RegularExpressions;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Manual;

/// <summary>Reads the code blocks of the manual's pages.</summary>
internal static class Examples
{
    public const string Guide = "docs/how-to/use-the-client.md";

    /// <summary>The examples from this heading of the guide on are whole files. Those before it are one program.</summary>
    private const string FilesHeading = "\n## ASP.NET Core";

    /// <summary>The guide's ASP.NET service.</summary>
    public static string Service => BlocksOf(Read(Guide).Split(FilesHeading)[1], "csharp")[0];

    /// <summary>The guide's store for Data Protection keys.</summary>
    public static string KeyRing => BlocksOf(Read(Guide).Split(FilesHeading)[1], "csharp")[1];

    /// <summary>The fixture that starts a test cluster.</summary>
    public static string Fixture => BlocksOf(Read("docs/how-to/start-a-test-cluster.md"), "csharp").Single();

    public static string Read(string path) => File.ReadAllText(Path.Combine(SourceFiles.Root, path));

    public static string[] BlocksOf(string text, string language) =>
        [.. Regex.Matches(text, $"```{language}\n(.*?)```", RegexOptions.Singleline).Select(block => block.Groups[1].Value)];

    public static string[] Lines(string text) => text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Returns the lines of a page's console program, in the three parts that a file must have in this order.</summary>
    public static (string[] Usings, string[] Statements, string[] Types) ProgramOf(string page)
    {
        var lines = BlocksOf(Read(page).Split(FilesHeading)[0], "csharp").SelectMany(Lines).ToLookup(line => line.Split(' ', '(')[0] switch
        {
            "using" => 0,
            "internal" or "[JsonSerializable" => 2,
            _ => 1,
        });
        return ([.. lines[0]], [.. lines[1]], [.. lines[2]]);
    }
}
