using System.Globalization;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;

namespace KvStore.Tests.Node;

/// <summary>Runs the commands of a golden script on the <see cref="LoadDetector"/> of node 1.</summary>
/// <remarks>
/// <c>sample</c> gives it one sample, and <c>for 3s</c> one every 100 ms. Both print the first state and each change.
/// Their other words describe the sample, and what they omit is 0 or false. <c>peers=</c> lists the sync times from
/// node 2 on. <c>hangs others=1s</c> prints the longest wait that is no hang, with an election timeout of a second.
/// </remarks>
internal sealed class LoadScript
{
    private const long Ms = 1_000_000;

    private readonly LoadDetector _detector = new();
    private LoadState _state = new();
    private long _nowNs = 1_000 * Ms;
    private long _tableBytes;

    public string Run(string command) => command.Split(' ', '=') switch
    {
        ["sample", ..] => Sample(1, command.Split(' ')[1..]),
        ["for", var duration, ..] => Sample(Number(duration), command.Split(' ')[2..]),
        ["hangs", "others", var sync] => $"after {LongestWaitMs(Number(sync))}ms\n",
        _ => throw new FormatException(command),
    };

    private static long Number(string text)
    {
        var digits = text.Count(char.IsAsciiDigit);
        return long.Parse(text[..digits], CultureInfo.InvariantCulture) * text[digits..] switch
        {
            "" => 1,
            "ms" => Ms,
            "s" => 1_000 * Ms,
            "KiB" => 1 << 10,
            "MiB" => 1 << 20,
            _ => throw new FormatException(text),
        };
    }

    private static string Describe(LoadState state)
    {
        List<string> parts = [$"{state.Disk}"];
        if (state.IsSaturated) parts.Add("saturated");
        if (state.HasDiskBacklog) parts.Add("backlog");
        if (state.IsProbing) parts.Add("probing");
        if (state.RoundTripNs > 0) parts.Add($"round trip {state.RoundTripNs / Ms}ms");
        if (state.SyncNs > 0) parts.Add($"sync {state.SyncNs / Ms}ms");
        if (state.BaseWriteNs > 0) parts.Add($"base {state.BaseWriteNs / Ms}ms");
        foreach (var (node, limit) in state.WriteRateLimits?.OrderBy(each => each.Key.Value).ToList() ?? [])
            parts.Add($"n{node.Value} takes {limit >> 10}KiB/s");
        return string.Join(", ", parts);
    }

    private static PeerLoad Peer(string sync, int index) =>
        new(new NodeId((ushort)(index + 2)), Number(sync), 0, false, 0);

    private static LoadSample WithPeers(LoadSample sample, Func<PeerLoad, PeerLoad> change) =>
        sample with { LivePeers = [.. sample.LivePeers.Select(change)] };

    private int LongestWaitMs(long othersNs) =>
        Enumerable.Range(0, 60_000).Last(ms => !_state.DiskHangs(ms * Ms, 1_000 * Ms, othersNs));

    private string Sample(long durationNs, string[] words)
    {
        List<string> lines = [];
        for (var beganNs = _nowNs; _nowNs < beganNs + durationNs; _nowNs += 100 * Ms)
        {
            var idle = new LoadSample { NowNs = _nowNs, Self = new(1), TableBytes = _tableBytes, LivePeers = [] };
            var before = Describe(_state);
            _state = _detector.Next(words.Aggregate(idle, With));
            if (_nowNs == beganNs) lines.Add($"{Describe(_state)}\n");
            else if (Describe(_state) != before) lines.Add($"after {(_nowNs - beganNs) / Ms}ms: {Describe(_state)}\n");
        }

        return string.Concat(lines);
    }

    private LoadSample With(LoadSample sample, string word) => word.Split('=') switch
    {
        ["overloaded"] => sample with { IsCongested = true },
        ["queue", var bytes] => sample with { QueueBytes = Number(bytes) },
        ["age", var time] => sample with { QueueAgeNs = Number(time) },
        ["wait", var time] => sample with { DiskWaitNs = Number(time) },
        ["synced", var time] => sample with { HasSynced = true, MinSyncNs = Number(time) },
        ["flush-debt"] => sample with { HasFlushDebt = true },
        ["stall"] => sample with { HasWriteStall = true },
        ["flushing"] => sample with { TableBytes = ++_tableBytes },
        ["limit", var bytes] => sample with { WriteRateLimit = Number(bytes) },
        ["peers", var syncs] => sample with { LivePeers = [.. syncs.Split(',').Select(Peer)] },
        ["peer-down"] => sample with { IsPeerDown = true },
        ["round-trip", var time] => WithPeers(sample, peer => peer with { RoundTripNs = Number(time) }),
        ["peer-overloaded"] => WithPeers(sample, peer => peer with { IsOverloaded = true }),
        ["peer-limit", var bytes] => WithPeers(sample, peer => peer with { WriteRateLimit = Number(bytes) }),
        _ => throw new FormatException(word),
    };
}
