using KvStore.Daemon.Config;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Docs;

/// <summary>Every setting, with the default and the comment that packaging/kvd.conf gives it.</summary>
internal static class SettingsPage
{
    public static string Text()
    {
        var lines = File.ReadAllLines(Path.Combine(SourceFiles.Root, "packaging/kvd.conf"));
        var page = new Markdown();
        foreach (var section in Settings.All.GroupBy(setting => setting.Section))
        {
            var below = lines[Array.IndexOf(lines, $"[{section.Key}]")..];
            page.Paragraph($"## {section.Key}").Table(["Key", "Default", "Flag", "Meaning"], section.Select(setting => Row(setting, below)));
        }

        return page.ToString();
    }

    // The default comes from the file, because that of node.name differs between hosts.
    private static string[] Row(Setting setting, string[] lines)
    {
        var start = $"#{setting.Name} =";
        var at = Array.FindIndex(lines, line => line.StartsWith(start, StringComparison.Ordinal));
        at.ShouldBePositive($"kvd.conf lacks {setting.Key}");
        var comment = lines.Take(at).Reverse().TakeWhile(line => line.StartsWith("# ", StringComparison.Ordinal)).Reverse().Select(line => line[2..]);
        string[] literals = [setting.Name, lines[at][start.Length..].Trim(), setting.Flag ?? ""];
        return [.. literals.Select(Markdown.Code), Markdown.Plain(string.Join(' ', comment))];
    }
}
