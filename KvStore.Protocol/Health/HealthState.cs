using System.ComponentModel;

namespace KvStore.Protocol.Health;

/// <summary>The state of a member of the cluster. If several apply, the greatest counts.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum HealthState
{
    Up,

    /// <summary>The node is well. Partitions that it should lead will return to it, unless writes would take too long there.</summary>
    Balancing,

    /// <summary>It has acknowledged fast writes that no other node has, longer than a second ago.</summary>
    Merging,

    /// <summary>The others do not take its new address, and still use the old one.</summary>
    WrongAddress,

    /// <summary>It has just started, and may still lack data.</summary>
    Starting,

    /// <summary>Replicas there have lacked entries for longer than a second.</summary>
    CatchingUp,

    /// <summary>Its disk is slow, or its process does not get to run.</summary>
    Slow,

    /// <summary>Its clock differs from the time of the cluster.</summary>
    WrongClock,

    /// <summary>Some of its replicas have halted at damaged records, until they are rebuilt.</summary>
    Damaged,

    /// <summary>Some of its replicas have halted, until a newer release runs there.</summary>
    Outdated,

    /// <summary>Its disk is full.</summary>
    Full,

    /// <summary>An operator drains it, so it leads only what no other node can.</summary>
    Drained,

    /// <summary>It hands over what it leads, because it is about to stop.</summary>
    Stopping,

    /// <summary>Some other nodes hear it, and some do not.</summary>
    LinkCut,

    /// <summary>It does not answer the caller, but other nodes hear it.</summary>
    Silent,

    /// <summary>Other nodes hear it, but it stores nothing that they send: its disk hangs, or is too full for the log.</summary>
    NotStoring,

    /// <summary>
    /// It has lost entries that it had acknowledged, because an old copy of its data directory was started, or its disk lost synced data.
    /// </summary>
    Forgetful,

    /// <summary>It answers the caller, but takes no part in the cluster, because it does not know everything that it promised.</summary>
    StandingStill,

    /// <summary>It answers the caller, but no other node hears it.</summary>
    CutOff,

    /// <summary>Another node answers at its address.</summary>
    Stranger,

    /// <summary>Nobody hears it.</summary>
    Down,
}

[EditorBrowsable(EditorBrowsableState.Never)]
public static class HealthStateNames
{
    /// <summary>The name in documents and metrics: up, catching_up, cut_off ...</summary>
    public static string Name(this HealthState state) =>
        string.Concat(state.ToString().Select((c, i) => char.IsUpper(c) ? (i > 0 ? "_" : "") + char.ToLowerInvariant(c) : c.ToString()));
}
