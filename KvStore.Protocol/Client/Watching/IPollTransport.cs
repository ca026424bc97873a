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
}
