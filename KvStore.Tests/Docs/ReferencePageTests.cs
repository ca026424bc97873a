using System.Text;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Commands;
using KvStore.Daemon.Ctl;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Docs;

/// <summary>The pages in docs/reference that come from the code. Each has a written introduction, and generated text below a marker.</summary>
internal sealed class ReferencePageTests
{
    private const string Marker = "<!-- The rest of this page is generated: KVD_REWRITE_GOLDEN=1 ./build.sh quick ReferencePage -->\n";

    [Test]
    public void The_page_of_kvctl_is_current() => Check("kvctl.md", CommandsPage.Of(new CommandTree().Root));

    [Test]
    public void The_page_of_kvd_is_current() => Check("kvd.md", CommandsPage.Of(DaemonCommands.Tree()));

    [Test]
    public void The_page_of_settings_is_current() => Check("settings.md", SettingsPage.Text());

    [Test]
    public void The_page_of_metrics_is_current() => Check("metrics.md", MetricsPage.Text());

    [Test]
    public void The_page_of_errors_is_current() => Check("errors.md", ErrorsPage.Text());

    [Test]
    public void The_page_of_JSON_documents_is_current() => Check("json.md", JsonPage.Text());

    [Test]
    public void The_page_of_the_HTTP_API_is_current() => Check("http-api.md", HttpApiPage.Text());

    [Test]
    public void The_OpenAPI_description_is_current() =>
        GoldenFile.CheckAt(OpenApiCheck.FilePath, Encoding.UTF8.GetString(OpenApiDocument.Of(RouteTable.All)));

    [TestCase("* = every name, <b>", @"\* = every name, \<b>")]
    [TestCase("run `a *` and add [Unit]", @"run `a *` and add \[Unit]")]
    public void Plain_text_is_not_read_as_markup(string text, string escaped) => Markdown.Plain(text).ShouldBe(escaped);

    private static void Check(string name, string generated)
    {
        var path = Path.Combine(SourceFiles.Root, "docs/reference", name);
        var parts = File.ReadAllText(path).Split(Marker);
        parts.Length.ShouldBe(2, $"{name} needs the line {Marker}");
        if (Environment.GetEnvironmentVariable("KVD_REWRITE_GOLDEN") == "1") File.WriteAllText(path, parts[0] + Marker + generated);
        else parts[1].ShouldBe(generated, $"{name} is stale; KVD_REWRITE_GOLDEN=1 rewrites it");
    }
}
