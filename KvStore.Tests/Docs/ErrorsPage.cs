using System.Text.RegularExpressions;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Docs;

/// <summary>Every error, with the summary that <see cref="KvError"/> gives it and the exit status that kvctl makes of it.</summary>
internal static partial class ErrorsPage
{
    public static string Text()
    {
        var source = File.ReadAllText(Path.Combine(SourceFiles.Root, "KvStore.Protocol/Messages/KvError.cs"));
        var summaries = Summary().Matches(source).ToDictionary(match => match.Groups[2].Value, match => match.Groups[1].Value);
        var errors = Enum.GetValues<KvError>().Where(error => error != KvError.None).ToArray();
        errors.Where(error => !summaries.ContainsKey($"{error}")).ShouldBeEmpty("each error needs a summary of one line");
        return new Markdown()
            .Paragraph("## Error codes")
            .Table(["Code", "Name", "Retryable", "Exit status", "Meaning"], errors.Select(error => new[]
            {
                $"{(ushort)error}", Markdown.Code(error.Name()), error.IsRetryable() ? "yes" : "no",
                $"{ExitCode.Of(new RequestError(error, "", Outcome.None))}", Markdown.Plain(summaries[$"{error}"]),
            }))
            .Paragraph("## Advice")
            .Table(["Name", "What to do"], errors.Where(error => error.Advice().Length > 0)
                .Select(error => new[] { Markdown.Code(error.Name()), Markdown.Sentence(error.Advice()) }))
            .ToString();
    }

    [GeneratedRegex(@"/// <summary>(.*)</summary>\n(?: +\[.*\]\n)* +(\w+) = ")]
    private static partial Regex Summary();
}
