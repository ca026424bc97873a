using System.Buffers;
using System.Text;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// The operator's requests, as <see cref="KvClient.Admin"/> offers them. They share the client's connections, and fail only with <see cref="KvException"/>.
/// A timeout of zero means <see cref="KvClientOptions.Timeout"/>. For requests to the local node, the client's first endpoint must be the path of that
/// node's local socket.
/// </summary>
public sealed class KvAdmin
{
    private readonly KvClient _client;

    internal KvAdmin(KvClient client) => _client = client;

    /// <summary>Returns one node's own status.</summary>
    /// <param name="endpoint">The "host:port" of the node, which need not be a member.</param>
    public ValueTask<StatusReply> StatusAsync(string endpoint, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(endpoint, new OtherRequest(FrameType.Status), StatusReply.Decode, timeout, cancellation);

    /// <summary>Returns the topology as any node has it now. The client routes by it from then on.</summary>
    public ValueTask<TopologyReply> TopologyAsync(TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.FetchTopologyAsync(timeout, cancellation);

    /// <summary>Returns where a key lives, and what each replica knows of it.</summary>
    internal ValueTask<ExplainReply> ExplainAsync(ReadOnlyMemory<byte> key, TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        Require.Key(key, Outcome.None);
        return _client.AskAsync(
            Target.AnyNode, new OtherRequest(FrameType.Explain, new ExplainRequest(key).Encode), ExplainReply.Decode, timeout, cancellation);
    }

    /// <summary>Returns when the nodes did their parts of a request that was answered a moment ago.</summary>
    internal ValueTask<TimesReply> TimesAsync(TimesRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(Target.AnyNode, new OtherRequest(FrameType.Times, request.Encode), TimesReply.Decode, timeout, cancellation);

    /// <summary>Returns what holds back the GC horizon in the partitions that one node leads.</summary>
    /// <param name="endpoint">The "host:port" of that node.</param>
    internal ValueTask<FloorsReply> GcHorizonsAsync(string endpoint, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(endpoint, new OtherRequest(FrameType.Floors), FloorsReply.Decode, timeout, cancellation);

    /// <summary>Returns the cluster's tokens, and their use on one node. Only operators and backup tokens may ask.</summary>
    /// <param name="endpoint">The "host:port" of that node. Empty = any node.</param>
    internal ValueTask<TokensReply> TokensAsync(string endpoint = "", TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        var request = new OtherRequest(FrameType.Tokens);
        return endpoint.Length > 0
            ? _client.AskAsync(endpoint, request, TokensReply.Decode, timeout, cancellation)
            : _client.AskAsync(Target.AnyNode, request, TokensReply.Decode, timeout, cancellation);
    }

    /// <summary>Returns the CA certificates that verify the HTTP API, as PEM. During a key rotation there are two. Any token may ask.</summary>
    internal ValueTask<string> CaCertificatesAsync(TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(Target.AnyNode, new OtherRequest(FrameType.CaCertificates), static body => Encoding.ASCII.GetString(body), timeout, cancellation);

    /// <summary>Returns the cluster's secret, which gives full access. The client must be connected to the local socket of a node.</summary>
    internal ValueTask<byte[]> SecretAsync(TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(Target.AnyNode, new OtherRequest(FrameType.Secret), static body => body.ToArray(), timeout, cancellation);

    /// <summary>Begins the export of a partition, or reads its next records. A failed request ends the export: begin another one.</summary>
    internal ValueTask<ExportReply> ExportAsync(ExportRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(
            new Target(request.Partition, ToPrimary: true), new OtherRequest(FrameType.Export, request.Encode), ExportReply.Decode, timeout, cancellation);

    /// <summary>Sends one step of a cut.</summary>
    internal ValueTask<CutReply> CutAsync(CutRequest request, TimeSpan timeout, CancellationToken cancellation) =>
        _client.AskAsync(
            new Target(request.Partition, ToPrimary: true), new OtherRequest(FrameType.Cut, request.Encode),
            CutReply.Decode, timeout, cancellation);

    /// <summary>Reads the conflict journal of a partition, from a position on.</summary>
    internal ValueTask<ConflictsReply> ConflictsAsync(ConflictId from, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(
            new Target(from.Partition, ToPrimary: true), new OtherRequest(FrameType.Conflicts, from.Encode), ConflictsReply.Decode, timeout, cancellation);

    /// <summary>Reads a page of the leases of a partition. A token must allow a scan of the request's prefix.</summary>
    internal ValueTask<LeasesReply> LeasesAsync(LeasesRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(
            new Target(request.Partition, ToPrimary: true), new OtherRequest(FrameType.Leases, request.Encode, isRepeatable: true), LeasesReply.Decode,
            timeout, cancellation);

    /// <summary>Removes a conflict from the journal. Returns false if it was not there.</summary>
    internal ValueTask<bool> EndConflictAsync(ConflictId id, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(
            new Target(id.Partition, ToPrimary: true), new OtherRequest(FrameType.EndConflict, id.Encode), static body => body is [1, ..],
            timeout, cancellation);

    /// <summary>Drops the recorded changes of a key.</summary>
    internal ValueTask<bool> PurgeHistoryAsync(byte[] key, CancellationToken cancellation) =>
        _client.AskAsync(
            _client.PrimaryOf(key), new OtherRequest(FrameType.PurgeHistory, body => body.Write(key)), static body => body.IsEmpty,
            default, cancellation);

    /// <summary>Changes the topology, or plans a change. The same request again returns the operation that it began.</summary>
    internal ValueTask<ChangeReply> ChangeAsync(ChangeRequest change, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(Target.AnyNode, new OtherRequest(FrameType.ChangeTopology, change.Encode), ChangeReply.Decode, timeout, cancellation);

    /// <summary>Tells one node to transfer its leadership and not to lead until it restarts, or ends that drain.</summary>
    /// <param name="endpoint">The "host:port" of that node.</param>
    internal ValueTask<DrainReply> DrainAsync(string endpoint, DrainRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(endpoint, new OtherRequest(FrameType.Drain, request.Encode), DrainReply.Decode, timeout, cancellation);

    /// <summary>Tells one node to scrub the partitions that it leads, and returns the progress. Repeat it until all replicas are equal.</summary>
    /// <param name="endpoint">The "host:port" of that node.</param>
    internal ValueTask<RepairReply> RepairAsync(string endpoint, RepairRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(endpoint, new OtherRequest(FrameType.Repair, request.Encode), RepairReply.Decode, timeout, cancellation);

    /// <summary>Tells the local node, which must be empty, to bootstrap a cluster.</summary>
    internal ValueTask<InitReply> InitAsync(InitRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(
            _client.FirstEndpoint, new OtherRequest(FrameType.Init, request.Encode), InitReply.Decode, timeout,
            cancellation);

    /// <summary>Tells the local node, which must be empty, to join a cluster.</summary>
    internal ValueTask<InitReply> JoinAsync(JoinRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(_client.FirstEndpoint, new OtherRequest(FrameType.Join, request.Encode), InitReply.Decode, timeout, cancellation);

    /// <summary>Asks the local node, which must be a member, for an invitation.</summary>
    internal ValueTask<InitReply> InviteAsync(InviteRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(_client.FirstEndpoint, new OtherRequest(FrameType.Invite, request.Encode), InitReply.Decode, timeout, cancellation);

    /// <summary>Tells the local node to rotate the cluster key, or to retire the previous one.</summary>
    internal ValueTask<bool> ChangeKeyAsync(ChangeKeyRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(_client.FirstEndpoint, new OtherRequest(FrameType.ChangeKey, request.Encode), static body => body.IsEmpty, timeout, cancellation);

    /// <summary>Tells the local node to admit its cloned directory, or to acknowledge starts on old copies.</summary>
    internal ValueTask<AcceptReply> AcceptAsync(AcceptRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(_client.FirstEndpoint, new OtherRequest(FrameType.Accept, request.Encode), AcceptReply.Decode, timeout, cancellation);

    /// <summary>Tells the local node to run a forced recovery after the loss of a majority, or to plan one.</summary>
    internal ValueTask<RecoverReply> RecoverAsync(RecoverRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        _client.AskAsync(_client.FirstEndpoint, new OtherRequest(FrameType.Recover, request.Encode), RecoverReply.Decode, timeout, cancellation);
}
