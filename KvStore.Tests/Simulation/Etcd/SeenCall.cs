using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>What clients had been told when a request began. A linearizable request cannot show less.</summary>
internal readonly record struct Known(long Revision, long Compacted);

/// <summary>An etcd call, or one of kvd's own writes in the form of a transaction, and how it has ended.</summary>
/// <param name="Lease">The only lease that it names, or 0.</param>
/// <param name="Native">Null for an etcd call.</param>
internal sealed partial record SeenCall(int Number, EtcdCall Call, long Lease, WriteMode? Native, long InvokedNs, Known Before)
{
    public long CompletedNs { get; set; } = long.MaxValue;

    /// <summary>The highest revision that the asked node had shown when the call began.</summary>
    public long ShownByNode { get; set; }

    /// <summary>The response to an etcd call. Its header has only the revision.</summary>
    public IMessage? Response { get; set; }

    /// <summary>The revision in that header.</summary>
    public long Revision { get; set; }

    /// <summary>The text of etcd's error.</summary>
    public string? Error { get; set; }

    /// <summary>The acknowledgement of one of kvd's own writes.</summary>
    public WireRevision? Written { get; set; }

    /// <summary>Set if kvd has refused the call, or has not answered.</summary>
    public KvException? Failure { get; set; }

    public bool IsRefused => Error is not null || Failure?.Outcome == Outcome.NotApplied;

    public bool IsUnknown => Response is null && Written is null && !IsRefused;

    /// <summary>Shows messages without the padding of their values.</summary>
    public static string Show(object? message) => Padding().Replace($"{message}", "...");

    public override string ToString() => Show($"{Native?.ToString() ?? "etcd"} call {Number} at {InvokedNs / 1_000_000} ms after {Before}: {Call} -> "
        + $"{Response?.ToString() ?? Error ?? Written?.ToString() ?? $"{Failure?.Code} {Failure?.Outcome}"}"
        + (CompletedNs == long.MaxValue ? "" : $" at {CompletedNs / 1_000_000} ms"));

    [GeneratedRegex("(?<=[A-Za-z0-9+/]{32})[A-Za-z0-9+/]+")]
    private static partial Regex Padding();
}
