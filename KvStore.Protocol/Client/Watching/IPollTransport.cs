using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client.Watching;

/// <summary>Carries the polls of a watch: over a client's connections, or within a node that watches for an HTTP request.</summary>
internal interface IPollTransport
{
    bool IsClosed { get; }

    /// <summary>Returns the primary of each partition, or 0 where it is unknown.</summary>
    /// <exception cref="KvException">The cluster does not answer, or not all members can answer a poll.</exception>
    ValueTask<IReadOnlyList<ushort>> PrimariesAsync(TimeSpan timeout, CancellationToken cancellation);

    /// <summary>Sends one attempt of a poll.</summary>
    ValueTask<ChangesReply> PollAsync(ChangesRequest poll);

    /// <summary>The error for a cluster whose level on trial is too low. A watch stores nothing, so it needs no final upgrade.</summary>
    static KvException NeedsUpgrade() =>
        new(KvError.UnsupportedVersion, $"a watch needs kvd {FeatureLevel.Of(FeatureLevel.Coordination).Release} on every node")
        {
            Advice = "upgrade the other nodes: 'kvctl cluster status' shows their versions",
        };
}
