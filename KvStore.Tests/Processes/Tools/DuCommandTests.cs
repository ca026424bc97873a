using System.Text.Json;
using KvStore.Daemon.Measurement;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

/// <summary>The separators and the names of `du`.</summary>
[Parallelizable]
internal sealed class DuCommandTests
{
    private static KvdCluster Cluster => SharedCluster.Open;

    [OneTimeSetUp]
    public async Task Start()
    {
        await using var client = await KvClient.ConnectAsync(Cluster.Endpoints);
        string[] keys = ["a:session:1", "a:session:2", "a:user::1", "a:x/y", $"long/{new string('k', 1_000)}/\u202e"];
        foreach (var key in keys) await client.PutAsync(key, "v", new() { Timeout = TimeSpan.FromSeconds(30) });
    }

    [TestCase(":", "a:session: 2, a:user: 1")]
    [TestCase("::", "a:user:: 1")]
    [TestCase("/", "a:x/ 1")]
    public async Task A_folder_ends_with_the_first_separator_after_the_prefix(string separator, string folders)
    {
        var sizes = JsonElement.Parse(Cluster.OutputOf("du", "a:", "--separator", separator, "--json"));
        var rows = sizes.GetProperty("folders").EnumerateArray()
            .Select(row => $"{row.GetProperty("prefix").GetProperty("utf8")} {row.GetProperty("key_count")}");
        (string.Join(", ", rows), sizes.GetProperty("key_count").GetInt32()).ShouldBe((folders, 4));
        using var http = Cluster.Client();
        var answer = await http.SendAsync($"GET /v1/sizes?prefix=a:&delimiter={separator}");
        answer.Expect(200).Text.Trim().ShouldBe(sizes.GetRawText());
    }

    [TestCase(0)]
    [TestCase(256)]
    public async Task A_separator_of_the_wrong_length_is_refused(int length)
    {
        var separator = new string(':', length);
        Cluster.Operate("du", "--separator", separator).ExitCode.ShouldBe(2);
        using var http = Cluster.Client();
        (await http.SendAsync($"GET /v1/sizes?delimiter={separator}")).Expect(400).Text.ShouldContain("1 to 255 bytes");
    }

    [Test]
    public void Only_JSON_has_very_long_names_in_full()
    {
        Cluster.OutputOf("du", "long/").Split('\n').ShouldAllBe(line => line.Length <= 80);
        Cluster.OutputOf("du", "long/", "--json").ShouldContain(new string('k', 1_000));
    }
}
