using System.Text.Json;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.Processes;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Releases;

/// <summary>Rollbacks of release 0.4 beside those of this one, for every short sequence of writes around a time.</summary>
/// <remarks>A key is named after its writes. P and D are a manual put and delete, p and d a program's, and - is the time.</remarks>
[Parallelizable]
[Slow]
[OldRelease]
internal sealed class RollbackUpgradeTests
{
    private static readonly string[] s_stories =
        [.. from before in (string[])["", "P", "p", "PD", "pd", "Pp"] from after in Sequences(3) select $"{before}-{after}"];

    [Test]
    public async Task A_rollback_of_release_4_still_works_unless_its_record_may_be_from_after_the_time()
    {
        var released = new ReleaseBuild("131f7b03");
        using var cluster = new KvdCluster(ClusterOptions.Api with { Program = released.Program, HasFailover = true });
        var time = await WriteAsync(cluster, "old/");
        var former = OutcomesOf(Old(PlanOf("old/", time)).Json);
        var statuses = "-P -p P-P p-D P-Pp PD-P pd-P Pp-P p-DP -PD -DP PD-DP".Split(' ')
            .ToDictionary(story => story, story => Old("rollback", $"old/{story}", "--to", time, "--plan").ExitCode);
        Compare("old/", time, hasTombstones: false);

        // Old nodes store an id as a part of the message.
        cluster.With("k/a", "good").Done(UndoScene.UndoOf(cluster.OutputOf("delete", "--prefix", "k/")));
        var undo = UndoScene.UndoOf(cluster.OutputOf("rollback", "k/a"));

        foreach (var node in cluster.Nodes) cluster.Restart(node, KvdBinary.Path);
        KvdCluster.Retry(() => cluster.Endpoints, "cluster", "finalize-upgrade");
        cluster.WaitUntilWritable();

        // This returns when all partitions have logged their policies at the new level.
        KvdCluster.Retry(() => cluster.Endpoints, "history", "enable", "--manual", "--keep", "21");
        Compare("old/", time, hasTombstones: false);
        OutcomesOf(Old(PlanOf("old/", time)).Json).ShouldBe(former, ignoreOrder: true);
        Old("history", "show", "k/a", "--json").Out.ShouldContain("\"message\":\"rollback\"");
        cluster.Done(undo);
        cluster.OutputOf("get", "k/a", "--quorum").ShouldBe("good");

        time = await WriteAsync(cluster, "new/");
        var outcomes = Compare("new/", time, hasTombstones: true);
        OutcomesOf(Old(PlanOf("new/", time)).Json).Where(pair => IsPlain(pair.Key))
            .ShouldBe(former.Where(pair => IsPlain(pair.Key)), ignoreOrder: true);
        await CompareRouteAsync(cluster, time, outcomes);

        ProcessResult Old(params string[] words) => released.Kvctl(cluster.Endpoints, words);

        Dictionary<string, string> Compare(string prefix, string to, bool hasTombstones)
        {
            var present = OutcomesOf(cluster.Operate(PlanOf(prefix, to)).Json);
            foreach (var story in s_stories)
            {
                var (outcome, right) = (present.GetValueOrDefault(story), ValueAtTime(story));
                if (IsPlain(story)) outcome.ShouldBe(former.GetValueOrDefault(story), story);
                else outcome.ShouldBeOneOf([null, "skip", right, hasTombstones ? right : "absent"], story);
            }

            foreach (var (story, status) in statuses)
                cluster.Operate("rollback", prefix + story, "--to", to, "--plan").ExitCode.ShouldBe(status, story);
            return present;
        }
    }

    private static async Task CompareRouteAsync(KvdCluster cluster, string time, Dictionary<string, string> outcomes)
    {
        using var api = new ApiClient($"http://127.0.0.1:{cluster.ApiPorts[0]}");
        OutcomesOf((await api.SendAsync($"GET /v1/undo?prefix=new/&to={time}&skip_incomplete")).Expect(200).Lines[0])
            .ShouldBe(outcomes, ignoreOrder: true);
        foreach (var (story, outcome) in outcomes)
        {
            var reply = await api.SendAsync($"GET /v1/undo?key=new/{story}&to={time}");
            (reply.Status == 400 ? "skip" : OutcomesOf(reply.Expect(200).Lines[0])[story]).ShouldBe(outcome, story);
        }
    }

    /// <summary>Whether no unrecorded write stands between the time and a manual change. Release 0.4 took a repeated delete for one.</summary>
    private static bool IsPlain(string story) =>
        story.Split('-')[1].TrimEnd('p', 'd').All(char.IsUpper) && !story.EndsWith("DD", StringComparison.Ordinal);

    private static string ValueAtTime(string story) => story.Split('-')[0] is [.., 'P' or 'p'] before ? before : "absent";

    private static IEnumerable<string> Sequences(int length) =>
        length == 0 ? [] : "PDpd".SelectMany(write => Sequences(length - 1).Prepend("").Select(rest => write + rest));

    private static string[] PlanOf(string prefix, string time) =>
        ["rollback", "--prefix", prefix, "--to", time, "--skip-incomplete", "--plan", "--diff", "--json"];

    /// <summary>For each story in a plan of kvctl or of the route: its new value, "absent" or "skip".</summary>
    private static Dictionary<string, string> OutcomesOf(JsonElement plan)
    {
        var steps = plan.TryGetProperty("changes", out var changes) ? changes.EnumerateArray()
            : plan.GetProperty("batches").EnumerateArray().SelectMany(batch => batch.GetProperty("steps").EnumerateArray());
        return steps.Concat(plan.GetProperty("skipped_keys").EnumerateArray()).ToDictionary(
            step => step.GetProperty("key").GetProperty("utf8").GetString()![4..],
            step => !step.TryGetProperty("action", out var action) ? "skip"
                : action.GetString() == "delete" ? "absent"
                : step.TryGetProperty("value", out var value) ? value.GetProperty("utf8").GetString()!
                : step.GetProperty("diff").GetString()!.Split("+ ")[1].Trim());
    }

    /// <summary>Writes all stories, and returns their time. Each value is its story so far.</summary>
    private static async Task<string> WriteAsync(KvdCluster cluster, string prefix)
    {
        var options = new KvClientOptions { Endpoints = cluster.Endpoints.Split(','), Timeout = TimeSpan.FromMinutes(1) };
        await using var program = await KvClient.ConnectAsync(options);
        await using var person = await KvClient.ConnectAsync(options with { WriteOrigin = WriteOrigin.Manual() });
        await Task.WhenAll(s_stories.Select(story => TellAsync(story, 0)));
        var timeMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() + 500;
        Eventually.Holds(() => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > timeMs + 500);
        await Task.WhenAll(s_stories.Select(story => TellAsync(story, story.IndexOf('-', StringComparison.Ordinal) + 1)));
        return DocumentWriter.MomentText(timeMs);

        async Task TellAsync(string story, int at)
        {
            for (; at < story.Length && story[at] != '-'; at++)
            {
                var client = char.IsUpper(story[at]) ? person : program;
                await (story[at] is 'P' or 'p' ? client.PutAsync(prefix + story, story[..(at + 1)]) : client.DeleteAsync(prefix + story));
            }
        }
    }
}
