using System.ComponentModel;
using System.Runtime.CompilerServices;
using System.Text;
using KvStore.Protocol.Legacy;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// A client of the cluster: thread-safe, meant to be shared and to live long. Requests of any number of callers are multiplexed over few
/// connections. Every method fails with <see cref="KvException"/> alone; for writes its outcome says whether they may have taken effect. A strong write
/// whose answer does not come is sent again until its deadline, and takes effect once.
/// </summary>
public sealed partial class KvClient : IAsyncDisposable
{
    private readonly KvClientOptions _options;
    private readonly ChannelPool _channels;
    private readonly Router _router;
    private readonly RequestRunner _runner;
    private Session? _session;

    private KvClient(KvClientOptions options)
    {
        _options = options;
        _channels = new ChannelPool(options);
        _router = new Router(options, _channels);
        _channels.TopologySeen = _router.LearnTopology;
        _runner = new RequestRunner(_router, _channels.Ids);
    }

    /// <summary>The topology in use; null in coordinator-only mode and while the cluster is not initialised.</summary>
    public TopologyReply? KnownTopology => _router.Table?.Topology;

    /// <summary>The cluster's time, in milliseconds since the Unix epoch, as its nodes have told. 0 = not known.</summary>
    public ulong ClusterTimeMs => _channels.Ids.NowMs;

    /// <summary>By what it gets into the nodes. Null if it needs nothing, as far as it knows.</summary>
    public Credentials? Credentials => _channels.Credentials;

    /// <summary>At least one connection is open.</summary>
    public bool HasOpenConnection => _channels.HasOpenConnection;

    /// <summary>Connects to a secured cluster.</summary>
    /// <param name="connection">The line that `kvctl token create` prints.</param>
    /// <exception cref="FormatException">It is not such a line.</exception>
    /// <exception cref="KvException">As below.</exception>
    public static Task<KvClient> ConnectAsync(string connection, CancellationToken cancellation = default)
    {
        var cluster = ConnectionString.Parse(connection);
        return ConnectAsync(new KvClientOptions { Endpoints = cluster.Endpoints, Credentials = cluster.Credentials }, cancellation);
    }

    /// <summary>Connects to the first endpoint that answers and learns the topology from it.</summary>
    /// <exception cref="KvException"><see cref="KvError.Unreachable"/>: none answers. Also what a node refuses the handshake with.</exception>
    public static async Task<KvClient> ConnectAsync(KvClientOptions options, CancellationToken cancellation = default)
    {
        if (options.Endpoints.Count == 0) throw new KvException(KvError.InvalidRequest, "no endpoint is given");
        foreach (var endpoint in options.Endpoints) Require.Endpoint(endpoint);
        var client = new KvClient(options);
        try
        {
            await client.ReachAnyAsync(cancellation).ConfigureAwait(false);
            if (!options.CoordinatorOnly) await client.LearnTopologyAsync(cancellation).ConfigureAwait(false);
            return client;
        }
        catch
        {
            await client.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Stores a value. The memory must not change until the task has ended.</summary>
    public ValueTask<WriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, WriteOptions options = default, CancellationToken cancellation = default) =>
        WriteAsync(WriteKind.Put, key, value, options, cancellation);

    /// <summary>Deletes a key; that it is absent is not an error (<see cref="WriteResult.Existed"/>).</summary>
    public ValueTask<WriteResult> DeleteAsync(ReadOnlyMemory<byte> key, WriteOptions options = default, CancellationToken cancellation = default) =>
        WriteAsync(WriteKind.Delete, key, default, options, cancellation);

    /// <summary>
    /// What became of a write with an idempotency id. If it has not taken effect yet, it never will.
    /// </summary>
    /// <param name="key">One of the keys that the write was about.</param>
    /// <returns>The first result of the write.</returns>
    /// <exception cref="KvException">The write had no effect and never will (<see cref="Outcome.NotApplied"/>), or nobody knows.</exception>
    public async ValueTask<WriteResult> OutcomeAsync(IdempotencyId id, ReadOnlyMemory<byte> key, CancellationToken cancellation = default)
    {
        if (id.IsNone) throw new KvException(KvError.InvalidRequest, "nobody can ask for a write without an id: give it one when you send it", Outcome.Unknown);
        try
        {
            return await WriteAsync(WriteKind.Check, key, default, new WriteOptions(RequestId: id), cancellation).ConfigureAwait(false);
        }
        catch (KvException failure) when (!failure.Code.IsVerdict())
        {
            // Only the question was refused.
            throw failure.As(Outcome.Unknown);
        }
    }

    /// <summary>Several operations in one request.</summary>
    /// <param name="operations">1 to 1,000, at most 16 MiB. The memory must not change until the task has ended.</param>
    /// <param name="options">Its time to live counts for each put, and its condition for each operation, that has none of its own.</param>
    /// <param name="perPartition">False: all keys must share a partition and the batch is atomic. True: each partition's part is atomic and each result has its own outcome; the batch is not sent again if its answer does not come.</param>
    public async ValueTask<WriteResult[]> BatchAsync(
        ReadOnlyMemory<WriteOperation> operations, WriteOptions options = default, bool perPartition = false, CancellationToken cancellation = default)
    {
        if (operations.Length is 0 or > Limits.BatchOperations)
            throw new KvException(operations.Length == 0 ? KvError.InvalidRequest : KvError.TooLarge, $"a batch has 1 to {Limits.BatchOperations} operations", Outcome.NotApplied);
        var size = 0L;
        foreach (ref readonly var operation in operations.Span)
        {
            Require.Operation(operation);
            size += operation.Key.Length + operation.Value.Length;
        }

        if (operations.Length > 1 && size > Limits.BatchBytes) throw new KvException(KvError.TooLarge, $"a batch of {size} bytes is above {Limits.BatchBytes}", Outcome.NotApplied);
        operations = BatchDefaults.Apply(operations, options);
        var deadline = DeadlineOf(options.Timeout);
        var results = await SendBatchAsync(operations, (int)size, options, perPartition, deadline, cancellation).ConfigureAwait(false);
        if (perPartition) await AskOthersAsync(operations, results, options, deadline, cancellation).ConfigureAwait(false);
        foreach (ref readonly var result in results.AsSpan()) Learn(result);
        return results;
    }

    /// <summary>An atomic batch that is encoded already. A node checks its limits.</summary>
    /// <param name="batch">1 to 1,000 operations on keys of one partition. It must not change until the task has ended.</param>
    /// <param name="mode">Strong, unless it is fast.</param>
    /// <returns>The result of every operation: they have the same one.</returns>
    public async ValueTask<WriteResult> BatchAsync(WriteBatch batch, WriteMode mode, CancellationToken cancellation = default)
    {
        var operations = batch.GetEnumerator();
        if (!operations.MoveNext()) throw new KvException(KvError.InvalidRequest, "a batch has at least one operation", Outcome.NotApplied);
        var target = new Target(_router.PartitionOf(operations.Current.Key), ToPrimary: true);
        var deadline = DeadlineOf(default);
        var result = await _runner.RunAsync<EncodedWrite, WriteResult>(
            new EncodedWrite(batch, mode, IdFor(new WriteOptions(mode), deadline)), WriteReply.DecodeAtomic, target, deadline, default, cancellation).ConfigureAwait(false);
        Learn(result);
        return result;
    }

    private async ValueTask<WriteResult[]> SendBatchAsync(
        ReadOnlyMemory<WriteOperation> operations, int size, WriteOptions options, bool perPartition, Deadline deadline, CancellationToken cancellation)
    {
        var partition = perPartition ? null : _router.PartitionOf(operations.Span[0].Key.Span);
        var body = new BatchWrite(operations, options.Mode, perPartition, IdFor(options, deadline), size);
        var results = await _runner.RunAsync<BatchWrite, WriteResult[]>(
            body, WriteReply.Decode, new Target(partition, ToPrimary: true), deadline, options.Trace, cancellation).ConfigureAwait(false);
        Require.AllAnswers(results.Length, operations.Length, Outcome.Unknown);
        return results;
    }

    /// <summary>A node that refuses parts of a batch for lack of others may itself be cut off. As with a single write, two others are asked before it is believed.</summary>
    private async ValueTask AskOthersAsync(
        ReadOnlyMemory<WriteOperation> operations, WriteResult[] results, WriteOptions options, Deadline deadline, CancellationToken cancellation)
    {
        for (var opinions = 0; opinions < RetryPolicy.SecondOpinions && !deadline.IsOver; opinions++)
        {
            int[] refused = [.. Enumerable.Range(0, results.Length).Where(i => results[i] is { Outcome: Outcome.NotApplied, Retryable: true, Error: KvError.Unavailable or KvError.NoQuorum })];
            if (refused.Length == 0) return;
            WriteOperation[] again = [.. refused.Select(i => operations.Span[i])];
            try
            {
                var answers = await SendBatchAsync(again, again.Sum(operation => operation.Key.Length + operation.Value.Length), options, perPartition: true, deadline, cancellation).ConfigureAwait(false);
                for (var i = 0; i < refused.Length; i++) results[refused[i]] = answers[i];
            }
            catch (KvException failure)
            {
                if (failure.Outcome == Outcome.NotApplied) return;
                foreach (var i in refused) results[i] = results[i] with { Outcome = Outcome.Unknown, Error = failure.Code, Message = failure.Message, Missing = failure.Missing, Retryable = failure.Retryable };
            }
        }
    }

    /// <summary>Reads one key. An absent key is a result, not an error.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ReadResult> GetAsync(ReadOnlyMemory<byte> key, ReadOptions options = default, CancellationToken cancellation = default)
    {
        Require.Key(key, Outcome.None);
        var partition = _router.PartitionOf(key.Span);
        var body = new SingleGet(key, options.Consistency, AtLeastOf(options, partition));
        var result = await _runner.RunAsync(
            body, GetReply.DecodeSingle, new Target(partition, options.Consistency != ReadConsistency.Nearest), DeadlineOf(options.Timeout), options.Trace, cancellation).ConfigureAwait(false);
        Learn(result);
        return result;
    }

    /// <summary>
    /// Reads several keys, in parallel from the nodes that hold them. The results are in the order of the keys; each has its own
    /// <see cref="ReadResult.Error"/>. For a key that has failed, <see cref="ReadResult.Found"/> and <see cref="ReadResult.Value"/> throw that error.
    /// </summary>
    /// <param name="keys">Any number; more than 1,000 for one node are sent in several requests.</param>
    public async ValueTask<ReadResult[]> GetManyAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadOptions options = default, CancellationToken cancellation = default)
    {
        var results = new ReadResult[keys.Count];
        var valid = CheckEach(keys, results);
        if (!options.AtLeast.IsNone && valid.Select(place => _router.PartitionOf(keys[place].Span)).Distinct().Count() > 1)
            throw new KvException(KvError.InvalidRequest, "AtLeast names a revision of one partition, and these keys lie in several: read them one by one, or give them one {tag}");
        var deadline = DeadlineOf(options.Timeout);
        await Task.WhenAll(GroupByNode(keys, valid, options.Consistency).Select(GetGroupAsync)).ConfigureAwait(false);
        foreach (var place in valid)
        {
            // There was no room for this value in the reply, or in the node's memory. A get of one key waits for memory.
            if (results[place].Error is KvError.TooLarge or KvError.Overloaded && !deadline.IsOver) await GetGroupAsync([place]).ConfigureAwait(false);
        }

        foreach (ref var result in results.AsSpan())
        {
            if (result.Error == KvError.None) Learn(result);
            else result = result with { ThrowsError = true };
        }

        return results;

        async Task GetGroupAsync(int[] places)
        {
            var partition = _router.PartitionOf(keys[places[0]].Span);
            var wanted = Array.ConvertAll(places, place => new GetKey(keys[place], AtLeastOf(options, _router.PartitionOf(keys[place].Span))));
            try
            {
                var target = new Target(partition, options.Consistency != ReadConsistency.Nearest);
                var answers = await _runner.RunAsync<MultiGet, ReadResult[]>(
                    new MultiGet(wanted, options.Consistency), GetReply.Decode, target, deadline, options.Trace, cancellation).ConfigureAwait(false);
                Require.AllAnswers(answers.Length, places.Length, Outcome.None);
                for (var i = 0; i < answers.Length; i++) results[places[i]] = answers[i];
            }
            catch (KvException exception)
            {
                foreach (var place in places) results[place] = Failed(exception);
            }
        }
    }

    /// <summary>Reads records in key order, page after page, from <see cref="ScanRequest.Cursor"/> or the beginning to the end.</summary>
    public async IAsyncEnumerable<ScanPage> ScanAsync(ScanRequest request, [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        while (true)
        {
            var page = await ScanPageAsync(request, default, cancellation).ConfigureAwait(false);
            yield return page;
            if (!page.More) yield break;
            request = request with { Cursor = page.Cursor };
        }
    }

    /// <summary>Reads one page.</summary>
    /// <param name="timeout">Zero = the client's.</param>
    public ValueTask<ScanPage> ScanPageAsync(ScanRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(Target.AnyNode, new OtherRequest(FrameType.Scan, request.Encode), ScanReply.Decode, timeout, cancellation);

    /// <summary>Reads the next records of a partition's copy, or begins one. A request that fails ends the copy: begin another one.</summary>
    /// <param name="timeout">Zero = the client's.</param>
    public ValueTask<ExportReply> ExportAsync(ExportRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(new Target(request.Partition, ToPrimary: true), new OtherRequest(FrameType.Export, request.Encode), ExportReply.Decode, timeout, cancellation);

    /// <summary>Reads the journal of conflicts of a partition, from a place on.</summary>
    /// <param name="timeout">Zero = the client's.</param>
    public ValueTask<ConflictsReply> ConflictsAsync(ConflictId from, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(new Target(from.Partition, ToPrimary: true), new OtherRequest(FrameType.Conflicts, from.Encode), ConflictsReply.Decode, timeout, cancellation);

    /// <summary>Removes a conflict from the journal. False if it was not there.</summary>
    /// <param name="timeout">Zero = the client's.</param>
    public ValueTask<bool> EndConflictAsync(ConflictId id, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(new Target(id.Partition, ToPrimary: true), new OtherRequest(FrameType.EndConflict, id.Encode), static body => body is [1, ..], timeout, cancellation);

    /// <summary>The topology as any node has it now; the client routes by it from here on.</summary>
    public async ValueTask<TopologyReply> TopologyAsync(TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        var topology = WithHintEpoch(
            await AskAsync(Target.AnyNode, new OtherRequest(FrameType.Topology), TopologyReply.Decode, timeout, cancellation).ConfigureAwait(false));
        _channels.PreferLocalSockets(topology);
        if (!_options.CoordinatorOnly) Install(topology);
        return topology;
    }

    /// <summary>Where a key lives and what each replica knows of it.</summary>
    public ValueTask<ExplainReply> ExplainAsync(ReadOnlyMemory<byte> key, TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        Require.Key(key, Outcome.None);
        return AskAsync(Target.AnyNode, new OtherRequest(FrameType.Explain, new ExplainRequest(key).Encode), ExplainReply.Decode, timeout, cancellation);
    }

    /// <summary>When the nodes did their parts of a request that was answered a moment ago. <see cref="Tracing.Timeline"/> makes steps of it.</summary>
    /// <param name="timeout">Zero = the client's.</param>
    public ValueTask<TimesReply> TimesAsync(TimesRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(Target.AnyNode, new OtherRequest(FrameType.Times, request.Encode), TimesReply.Decode, timeout, cancellation);

    /// <summary>Changes the members of the cluster or the nodes of its data, or says what that would lead to. Repeating it finds what it began.</summary>
    public ValueTask<ChangeReply> ChangeAsync(ChangeRequest change, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(Target.AnyNode, new OtherRequest(FrameType.ChangeTopology, change.Encode), ChangeReply.Decode, timeout, cancellation);

    /// <summary>Tells one node to hand over what it leads until it restarts, or lets it lead again.</summary>
    /// <param name="endpoint">"host:port" of that node.</param>
    public ValueTask<DrainReply> DrainAsync(string endpoint, DrainRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(endpoint, new OtherRequest(FrameType.Drain, request.Encode), DrainReply.Decode, timeout, cancellation);

    /// <summary>Lets one node compare the replicas of the partitions that it leads, and asks how far that is. Repeat it until all are equal.</summary>
    /// <param name="endpoint">"host:port" of that node.</param>
    public ValueTask<RepairReply> RepairAsync(string endpoint, RepairRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(endpoint, new OtherRequest(FrameType.Repair, request.Encode), RepairReply.Decode, timeout, cancellation);

    /// <summary>Who may read and write, and who does so through one node. Only operators hear that.</summary>
    /// <param name="endpoint">"host:port" of that node. Empty: any.</param>
    public ValueTask<TokensReply> TokensAsync(string endpoint = "", TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        var request = new OtherRequest(FrameType.Tokens);
        return endpoint.Length > 0
            ? AskAsync(endpoint, request, TokensReply.Decode, timeout, cancellation)
            : AskAsync(Target.AnyNode, request, TokensReply.Decode, timeout, cancellation);
    }

    /// <summary>What keeps the space of deleted records in the partitions that one node leads.</summary>
    /// <param name="endpoint">"host:port" of that node.</param>
    public ValueTask<FloorsReply> FloorsAsync(string endpoint, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(endpoint, new OtherRequest(FrameType.Floors), FloorsReply.Decode, timeout, cancellation);

    /// <summary>One node's own figures, asked of that node alone.</summary>
    /// <param name="endpoint">"host:port", a member or not.</param>
    public ValueTask<StatusReply> StatusAsync(string endpoint, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(endpoint, new OtherRequest(FrameType.Status), StatusReply.Decode, timeout, cancellation);

    /// <summary>Tells an empty node to found a cluster. The client's first endpoint must be the path of the node's local socket.</summary>
    public ValueTask<InitReply> InitAsync(InitRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        InitAsync(request, endpoint: null, timeout, cancellation);

    /// <summary>Sends a request of the hidden <c>cluster init --nodes</c> to the client's first endpoint.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ValueTask<BootstrapReply> BootstrapAsync(BootstrapRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(_options.Endpoints[0], new OtherRequest(FrameType.Bootstrap, request.Encode), BootstrapReply.Decode, timeout, cancellation);

    /// <summary>Tells an empty node to join a cluster. The client's first endpoint must be the path of the node's local socket.</summary>
    public ValueTask<InitReply> JoinAsync(JoinRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(_options.Endpoints[0], new OtherRequest(FrameType.Join, request.Encode), InitReply.Decode, timeout, cancellation);

    /// <summary>Asks a member for an invitation. The client's first endpoint must be the path of its local socket.</summary>
    public ValueTask<InitReply> InviteAsync(InviteRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(_options.Endpoints[0], new OtherRequest(FrameType.Invite, request.Encode), InitReply.Decode, timeout, cancellation);

    /// <summary>Gives the cluster another key, or ends the one before. The client's first endpoint must be the path of a member's local socket.</summary>
    public ValueTask<bool> ChangeKeyAsync(ChangeKeyRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(_options.Endpoints[0], new OtherRequest(FrameType.ChangeKey, request.Encode), static body => body.IsEmpty, timeout, cancellation);

    /// <summary>Admits a cloned directory, or acknowledges starts on old copies. The client's first endpoint must be the local socket of the node.</summary>
    public ValueTask<AcceptReply> AcceptAsync(AcceptRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(_options.Endpoints[0], new OtherRequest(FrameType.Accept, request.Encode), AcceptReply.Decode, timeout, cancellation);

    /// <summary>
    /// Tells a member to rescue the cluster from what is left of it, or asks what that would lead to. The client's first endpoint must be the path of its
    /// local socket.
    /// </summary>
    public ValueTask<RecoverReply> RecoverAsync(RecoverRequest request, TimeSpan timeout = default, CancellationToken cancellation = default) =>
        AskAsync(_options.Endpoints[0], new OtherRequest(FrameType.Recover, request.Encode), RecoverReply.Decode, timeout, cancellation);

    /// <summary>Closes all connections. Requests under way end with <see cref="KvError.ConnectionLost"/>.</summary>
    public ValueTask DisposeAsync()
    {
        _channels.Dispose();
        return default;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<WriteResult> WriteAsync(
        WriteKind kind, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, WriteOptions options, CancellationToken cancellation)
    {
        Require.Record(key, value);
        var target = new Target(_router.PartitionOf(key.Span), ToPrimary: true);
        var deadline = DeadlineOf(options.Timeout);
        options = options with { RequestId = IdFor(options, deadline) };
        var result = await _runner.RunAsync(
            new SingleWrite(kind, key, value, options), WriteReply.DecodeSingle, target, deadline, options.Trace, cancellation).ConfigureAwait(false);
        Learn(result);
        return result;
    }

    private IdempotencyId IdFor(in WriteOptions options, Deadline deadline) =>
        options.RequestId.IsNone && options.Mode != WriteMode.Fast ? _channels.Ids.Next(deadline) : options.RequestId;

    private ValueTask<T> AskAsync<T>(Target target, OtherRequest request, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, CancellationToken cancellation) =>
        _runner.RunAsync(request, decode, target, DeadlineOf(timeout), default, cancellation);

    /// <summary>Asks one node alone.</summary>
    private ValueTask<T> AskAsync<T>(string endpoint, OtherRequest request, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, CancellationToken cancellation)
    {
        Require.Endpoint(endpoint);
        return _runner.RunAtAsync(_channels.Get(endpoint), request, decode, DeadlineOf(timeout), cancellation);
    }

    private async Task ReachAnyAsync(CancellationToken cancellation)
    {
        var failures = new List<KvException>();
        foreach (var seed in _router.Seeds)
        {
            var (connection, failure) = await seed.ConnectAsync(DeadlineOf(default), cancellation).ConfigureAwait(false);

            // An earlier endpoint may have connected meanwhile, after a slow DNS lookup.
            if (connection is not null || HasOpenConnection) return;
            failures.Add(failure ?? new KvException(KvError.Unreachable, $"{seed.Address}: the connection closed at once"));
        }

        // A node that refuses says more than one that does not answer.
        var main = failures.Find(failure => failure.Code != KvError.Unreachable) ?? failures[0];
        throw failures.Count == 1 ? main
            : new KvException(main.Code, string.Join("; ", failures.Select(failure => failure.Message).Distinct())) { Advice = main.Advice, Retryable = main.Retryable };
    }

    private async Task LearnTopologyAsync(CancellationToken cancellation)
    {
        _router.Fetch = async () => await TopologyAsync().ConfigureAwait(false);
        try
        {
            await TopologyAsync(cancellation: cancellation).ConfigureAwait(false);
        }
        catch (KvException exception) when (exception.Code == KvError.NotInitialized)
        {
            // The client can still ask for status and init; what needs a cluster is refused by the node.
        }
    }

    private void Install(TopologyReply topology)
    {
        _router.Install(topology);
        if (_options.SessionConsistency && _session?.Fits(topology) != true) _session = new Session(topology.ClusterId, topology.PartitionCount);
    }

    /// <summary>The keys' places, in groups that one node can answer.</summary>
    private IEnumerable<int[]> GroupByNode(IReadOnlyList<ReadOnlyMemory<byte>> keys, List<int> places, ReadConsistency consistency) => places
        .GroupBy(place => _router.Choose(new Target(_router.PartitionOf(keys[place].Span), consistency != ReadConsistency.Nearest), 0, null)?.Address ?? "")
        .SelectMany(group => group.Chunk(Limits.GetKeys));

    private WireRevision AtLeastOf(in ReadOptions options, ushort? partition)
    {
        // That of a write without a primary has no place in the log, so it cannot be compared.
        if (options.Consistency == ReadConsistency.Quorum || partition is not { } known || _session is not { } session || options.AtLeast is { Index: 0, IsNone: false }) return options.AtLeast;
        return Session.Newer(options.AtLeast, session.Newest(known));
    }

    private void Learn(in WriteResult result)
    {
        if (result.Outcome != Outcome.Applied) return;
        _session?.Observe(result.Partition, result.Revision);
        if (!result.Detached) _channels.Ids.Observe(result.Revision);
        if (result.Detached) LookForPrimary();
        else if (result.Primary != 0) _router.LearnServer(result.Partition, result.Primary, isPrimary: true);
    }

    private void Learn(in ReadResult result)
    {
        if (result.Error != KvError.None) return;
        _session?.Observe(result.Partition, result.Revision);
        _router.LearnServer(result.Partition, result.ServedBy, result.FromPrimary && result.Achieved != ReadConsistency.Nearest);
        if (result.Detached) LookForPrimary();
    }

    /// <summary>The node that answered is cut off from the others. This client may reach a primary that the node does not reach.</summary>
    private void LookForPrimary() => _router.Refresh();

    private Deadline DeadlineOf(TimeSpan timeout) => Deadline.After(timeout == TimeSpan.Zero ? _options.Timeout : timeout);

    /// <summary>The places of the keys that can be asked for; the others have their error as their result.</summary>
    private static List<int> CheckEach(IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadResult[] results)
    {
        var valid = new List<int>(keys.Count);
        for (var place = 0; place < keys.Count; place++)
        {
            try
            {
                Require.Key(keys[place], Outcome.None);
                valid.Add(place);
            }
            catch (KvException exception)
            {
                results[place] = Failed(exception);
            }
        }

        return valid;
    }

    private static ReadResult Failed(KvException exception) =>
        new() { Found = false, Error = exception.Code, Retryable = exception.Retryable, Value = Encoding.UTF8.GetBytes(exception.Message) };
}
