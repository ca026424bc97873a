using System.Text;
using System.Text.RegularExpressions;
using KvStore.Tests.Tidy;
using NUnit.Framework.Interfaces;

namespace KvStore.Tests.Harness;

/// <summary>Saves the logs and the status of a failed test's processes in a folder of out/failures.</summary>
internal static partial class Evidence
{
    /// <summary>tiers.sh looks for this text.</summary>
    public const string Heading = "The logs and the status are in ";

    private const int MaxNameLength = 150;
    private const int MaxLogLength = 4 << 20;

    /// <summary>Returns a line that names the folder, or nothing if the test has no processes.</summary>
    public static string Save(ITest test)
    {
        var processes = TestProcesses.Of(test).ToList();
        if (processes.Count == 0) return "";
        var folder = Path.Combine(SourceFiles.Root, "out", "failures", $"{FileName($"{test.TypeInfo?.Name}-{test.Name}")}.{test.Id}");
        if (Directory.Exists(folder)) Directory.Delete(folder, recursive: true);
        Directory.CreateDirectory(folder);
        Save(processes, folder);
        return $"{Heading}{folder}\n";
    }

    public static void Save(IEnumerable<ITestProcess> processes, string folder)
    {
        var status = new StringBuilder();
        foreach (var (index, process) in processes.Index())
        {
            var name = $"{index + 1}-{FileName(process.Name)}";
            var log = process.Log;
            File.WriteAllText(Path.Combine(folder, $"{name}.log"), log[Math.Max(0, log.Length - MaxLogLength)..]);
            status.AppendLine($"== {name}: {process.Status().TrimEnd()}");
        }

        File.WriteAllText(Path.Combine(folder, "status.txt"), status.ToString());
    }

    private static string FileName(string name) => Unsafe().Replace(name[..Math.Min(name.Length, MaxNameLength)], "_");

    [GeneratedRegex("[^A-Za-z0-9-]+")]
    private static partial Regex Unsafe();
}
