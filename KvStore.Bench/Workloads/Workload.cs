using KvStore.Protocol.Client;

namespace KvStore.Bench.Workloads;

/// <summary>An operation of an application, which clients repeat.</summary>
internal sealed record Workload(string Name, Func<Caller, Task> Operation)
{
    public int Clients { get; init; } = 16;

    /// <summary>Whether the clients share their connections.</summary>
    public bool IsPipelined { get; init; }

    /// <summary>Whether kvd gets the load through its etcd listener.</summary>
    public bool UsesListener { get; init; }

    /// <summary>The options of kvd's client. The endpoints are replaced.</summary>
    public KvClientOptions Options { get; init; } = new() { Endpoints = [], InlineCompletions = true, Timeout = TimeSpan.FromSeconds(30) };

    /// <summary>The store that has no equivalent.</summary>
    public string? Without { get; init; }

    /// <summary>The highest ratio to the figure of a store. In a variant, "kvd" means the figure of the workload that it varies.</summary>
    public (string Store, double Ratio)? Goal { get; init; }

    /// <summary>Whether the figure is the median latency, instead of the servers' CPU time.</summary>
    public bool IsLatency { get; init; }

    /// <summary>A load that runs at the same time, and whose operations do not count.</summary>
    public Workload? Background { get; init; }

    /// <summary>Workloads that alternate with this one, and are compared with it on the same store.</summary>
    public IReadOnlyList<Workload> Variants { get; init; } = [];
}
