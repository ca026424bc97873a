using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Protocol.Services;
using KvStore.Tests.Rollouts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class TurnTests
{
    private static readonly ServiceProcess s_self = new(1, "host1", "shop.service", "shop", Boot: 7, StartedMs: 5_000);

    /// <summary>
    /// A record is what the watch shows next, a need lasts a second, and "ok" and "lost" end a write.
    /// </summary>
    [TestCase("free Take ok Take Keep own Release", "Put, stop, Delete")]
    [TestCase("free Take lost own Take Take", "Put, Put")]
    [TestCase("free Take ok Take own Take ok Take", "Put, stop, Put, stop")]
    [TestCase("free Take ok own Release Release", "Put, Delete")]
    [TestCase("free Take lost Release own Release", "Put, Delete")]
    [TestCase("own Release lost Release Release", "Delete, Delete")]
    [TestCase("own Keep Later", "")]
    [TestCase("free Later Release", "")]
    [TestCase("free stale Take", "")]
    [TestCase("free denied Take", "")]
    [TestCase("other Take Release free Take", "Put")]
    [TestCase("data Take Release", "")]
    [TestCase("restarted Release", "Delete")]
    [TestCase("restarted Take", "Put")]
    [TestCase("rebooted Release", "Delete")]
    [TestCase("upgraded Release", "Delete")]
    [TestCase("alive Take Release", "")]
    [TestCase("namesake Take Release", "")]
    [TestCase("clone Take Release", "")]
    [TestCase("container Take Release", "", Description = "/proc does not show it, but it reports")]
    [TestCase("container silent Release", "Delete")]
    [TestCase("free Take unread own Take", "Put, Put")]
    [TestCase("free Block ok own Block Take ok Take", "Put, Put, stop")]
    [TestCase("other Block", "")]
    [TestCase("waived Later", "stop")]
    [TestCase("waived other Take", "")]
    public void Inputs_lead_to_work(string inputs, string expected) => Play(inputs).Work.ShouldBe(expected);

    [TestCase("own Keep", "Trial HasTurn: ")]
    [TestCase("waived Keep", "Trial LacksTurns: ")]
    [TestCase("other Keep", "Trial None: ")]
    [TestCase("denied Release", "Trial None: ")]
    [TestCase("other Take",
        "Behind AwaitsTurn: waiting for its turn, which host2 has; if that host is lost, "
        + "run on a node: sudo kvctl delete k")]
    [TestCase("other Take 909 Take", "Rejected AwaitsTurn: waiting for its turn, which host2 has")]
    [TestCase("other Take 907 Take", "Behind")]
    [TestCase("other Take 900 other 9 Take", "Behind", Description = "the holder has put the key again")]
    [TestCase("other Release 9999 Take", "Behind")]
    [TestCase("other Take stale 9999 Later", "Behind AwaitsTurn: waiting for its turn, which needs a majority")]
    [TestCase("denied Take", "Rejected AwaitsTurn: no right")]
    [TestCase("data Take", "Behind AwaitsTurn: waiting for its turn, but 'k' has other data")]
    public void A_report_says_who_has_the_turn(string inputs, string expected) =>
        Play(inputs).Report.ShouldStartWith(expected);

    private static (string Work, string Report) Play(string inputs)
    {
        var turn = new Turn("k"u8.ToArray(), RecordOf(s_self, 0), TimeSpan.FromSeconds(10), new Random(1));
        var (work, now, index) = (new List<string>(), TimeSpan.FromSeconds(10), 0UL);
        foreach (var input in inputs.Split(' '))
        {
            if (int.TryParse(input, out var seconds)) now += TimeSpan.FromSeconds(seconds);
            else if (Enum.TryParse<TurnNeed>(input, out var need)) Step(need);
            else if (input is "ok" or "lost" or "unread") Answer(input);
            else if (input == "waived") turn.OnWaived();
            else if (input == "silent") Look(isRunning: false, ageMs: 20_000);
            else if (input == "stale") turn.OnStale();
            else if (input == "denied") turn.OnDenied("no right");
            else if (ValueOf(input) is not { } value) turn.OnSeen(null);
            else See(value, isRunning: input == "alive");
        }

        var report = turn.Amend(new(ServiceState.Trial, Digests: null), now);
        return (string.Join(", ", work), $"{report.State} {report.Marks}: {report.Reason}");

        void Answer(string input)
        {
            if (turn.OnWritten(input != "lost", now)) turn.OnRead(input == "ok", now);
        }

        void See(byte[] value, bool isRunning)
        {
            turn.OnSeen(new("k"u8.ToArray(), value, new(1, ++index, 0, 1), null));
            Look(isRunning, ageMs: 0);
        }

        void Look(bool isRunning, int ageMs)
        {
            var reports = Reports.Reply(Reports.Of(2, "a/")).Shifted(-ageMs);
            if (turn.Predecessor is { } writer) turn.OnPredecessor(writer, isRunning, new(s_self, [], reports));
        }

        void Step(TurnNeed need)
        {
            for (var half = 0; half < 2; half++, now += TimeSpan.FromSeconds(0.5))
            {
                var (mayStop, write) = turn.Step(need, now);
                if (mayStop) need = TurnNeed.Keep;
                if (mayStop || write is not null) work.Add(mayStop ? "stop" : $"{write!.Value.Kind}");
                write?.Condition.Kind.ShouldNotBe(default);
            }
        }
    }

    private static TurnRecord RecordOf(ServiceProcess process, long sentMs, string machine = "machine") =>
        new(process, sentMs) { Machine = machine, PidNamespace = "pid:[1]" };

    private static byte[]? ValueOf(string input) => input switch
    {
        "free" => null,
        "data" => """{"host": 3}"""u8.ToArray(),
        "own" => RecordOf(s_self, 9_000).Encode(),
        "restarted" or "alive" => RecordOf(s_self with { Id = 2 }, 4_000).Encode(),
        "container" => (RecordOf(s_self with { Id = 2 }, 4_000) with { PidNamespace = "pid:[2]" }).Encode(),
        "upgraded" => RecordOf(s_self with { Id = 2, Program = "shop-1.0" }, 4_000).Encode(),
        "namesake" => RecordOf(s_self with { Id = 2 }, 6_000).Encode(),
        "rebooted" => RecordOf(s_self with { Id = 2, Boot = 6 }, 90_000).Encode(),
        "clone" => RecordOf(s_self with { Id = 2, Boot = 6 }, 1, "another machine").Encode(),
        _ => RecordOf(s_self with { Id = 2, Host = "host2" }, 1).Encode(),
    };
}
