using System.Globalization;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>The kinds of fault.</summary>
internal enum ChaosFaultKind
{
    /// <summary>kill -9 of a node, <see cref="ChaosFault.Amount"/> ms after what begins together with it; it starts again at the end.</summary>
    Kill,

    /// <summary>The same for the node that leads most partitions.</summary>
    KillPrimary,

    /// <summary>kill -9 of two nodes at once.</summary>
    KillTwo,

    /// <summary>kill -9 of all nodes at once.</summary>
    KillAll,

    /// <summary>The same after <see cref="ChaosFault.Amount"/> ms, and what their disks have not synced is lost.</summary>
    PowerCut,

    /// <summary>kill -9 and start at once, one node after the other, every <see cref="ChaosFault.Amount"/> ms.</summary>
    RestartStorm,

    /// <summary>SIGTERM and start.</summary>
    Restart,

    /// <summary>SIGSTOP, and SIGCONT at the end.</summary>
    Pause,

    /// <summary>The same for the node that leads most partitions.</summary>
    PausePrimary,

    /// <summary>A node is cut off in both directions from all nodes and clients.</summary>
    Isolate,

    /// <summary>A node is cut off in both directions from the other nodes; clients still reach it.</summary>
    IsolateFromPeers,

    /// <summary>Every node is cut off from the others; clients still reach all.</summary>
    IsolateAllFromPeers,

    /// <summary>A node's packets to other nodes are dropped.</summary>
    Mute,

    /// <summary>Packets from other nodes to a node are dropped.</summary>
    Deafen,

    /// <summary>Two nodes do not reach each other; others reach both.</summary>
    Bridge,

    /// <summary>The link between the two nodes that lead most is cut and restored, every <see cref="ChaosFault.Amount"/> ms.</summary>
    Flap,

    /// <summary>Every packet is late by 50 to 150 ms, on every link.</summary>
    Delay,

    /// <summary>Of a thousand packets <see cref="ChaosFault.Amount"/> are lost, on every link.</summary>
    Loss,

    /// <summary>Packets overtake each other and some arrive twice.</summary>
    Disorder,

    /// <summary>A node receives 1 Mbit/s.</summary>
    SlowLink,

    /// <summary>The node that leads most receives packets from other nodes <see cref="ChaosFault.Amount"/> ms late. Its own packets are not delayed.</summary>
    HearsLate,

    /// <summary>The disk of the node that leads most freezes repeatedly for <see cref="ChaosFault.Amount"/> ms, so that a sync takes that long.</summary>
    SlowDisk,

    /// <summary>
    /// The process of the node that leads most gets to run for a tenth of a second, then not for <see cref="ChaosFault.Amount"/> ms, and so on.
    /// </summary>
    Stutter,

    /// <summary>The disk of a node has <see cref="ChaosFault.Amount"/> MiB left.</summary>
    DiskFull,

    /// <summary>The same for the disks of all nodes.</summary>
    DiskFullOnAll,

    /// <summary>The wall clock of a node is off by <see cref="ChaosFault.Amount"/> ms.</summary>
    WallClock,

    /// <summary>An empty node joins. A cluster of five shrinks instead.</summary>
    Join,

    /// <summary>A node leaves. A cluster of three grows instead.</summary>
    Leave,

    /// <summary>An empty node takes the place of one that works.</summary>
    Replace,

    /// <summary>kill -9 of a node, which never comes back; an empty one takes its place.</summary>
    ReplaceDead,

    /// <summary>A node gets twice its share of the data, or gives half of it back.</summary>
    Rebalance,

    /// <summary>kill -9 of a node that gives up a replica, when <see cref="ChaosFault.Amount"/> permille of a change are done.</summary>
    KillSource,

    /// <summary>The same for a node that gets a replica.</summary>
    KillTarget,

    /// <summary>The same for the primary of a partition that moves.</summary>
    KillMover,

    /// <summary>The same for the primary of partition 0, which holds the topology.</summary>
    KillSteward,
}

/// <summary>One fault.</summary>
/// <param name="Node">From 1; or <see cref="WhoLeadsMost"/> or <see cref="Newest"/> when it begins.</param>
/// <param name="Other">The second node, of kinds that need one.</param>
/// <param name="Amount">See <see cref="ChaosFaultKind"/>.</param>
internal readonly record struct ChaosFault(ChaosFaultKind Kind, int DurationMs, int Node, int Other, int Amount = 0)
{
    public const int WhoLeadsMost = 0;

    /// <summary>The member that joined last.</summary>
    public const int Newest = -1;

    /// <summary>Whether it changes who belongs to the cluster, or who has the data. It lasts until that is done.</summary>
    public bool IsChange =>
        Kind is ChaosFaultKind.Join or ChaosFaultKind.Leave or ChaosFaultKind.Replace or ChaosFaultKind.ReplaceDead or ChaosFaultKind.Rebalance;

    /// <summary>Whether it hits a change in progress.</summary>
    public bool IsStrike => Kind is ChaosFaultKind.KillSource or ChaosFaultKind.KillTarget or ChaosFaultKind.KillMover or ChaosFaultKind.KillSteward;

    public bool IsOfOneNode => Kind is ChaosFaultKind.Leave or ChaosFaultKind.Replace or ChaosFaultKind.ReplaceDead or ChaosFaultKind.Kill
        or ChaosFaultKind.Restart or ChaosFaultKind.Pause or ChaosFaultKind.Isolate or ChaosFaultKind.IsolateFromPeers
        or ChaosFaultKind.Mute or ChaosFaultKind.Deafen or ChaosFaultKind.SlowLink or ChaosFaultKind.HearsLate or ChaosFaultKind.SlowDisk
            or ChaosFaultKind.Stutter or ChaosFaultKind.DiskFull or ChaosFaultKind.WallClock;

    /// <summary>Lower case, with dashes.</summary>
    public static string NameOf(ChaosFaultKind kind) =>
        string.Concat(kind.ToString().Select((c, i) => char.IsUpper(c) ? $"{(i > 0 ? "-" : "")}{char.ToLowerInvariant(c)}" : $"{c}"));

    public override string ToString()
    {
        var who = Kind switch
        {
            ChaosFaultKind.KillAll or ChaosFaultKind.PowerCut or ChaosFaultKind.IsolateAllFromPeers or ChaosFaultKind.RestartStorm or ChaosFaultKind.Delay
                or ChaosFaultKind.Loss or ChaosFaultKind.Disorder or ChaosFaultKind.DiskFullOnAll => "",
            ChaosFaultKind.KillPrimary or ChaosFaultKind.PausePrimary or ChaosFaultKind.Join => "",
            _ when IsStrike => "",
            ChaosFaultKind.KillTwo or ChaosFaultKind.Bridge or ChaosFaultKind.Flap => $" n{Node} n{Other}",
            _ => $" n{Node}",
        };
        var amount = Amount == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $" ({Amount})");
        return string.Create(CultureInfo.InvariantCulture, $"{NameOf(Kind)}{who}{amount}{(IsChange ? "" : $" for {DurationMs / 1000.0:F1} s")}");
    }
}
