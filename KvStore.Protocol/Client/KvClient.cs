using System.Runtime.CompilerServices;
using KvStore.Protocol.Client.Leasing;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>
/// A client of a kvd cluster. It is thread-safe: create one and share it. The requests of all callers are multiplexed over a few connections. Requests fail
/// only with <see cref="KvException"/>, whose outcome says whether a write may have taken effect. A strong write that gets no reply is retried until its
/// deadline, and takes effect at most once. <see cref="KvClientExtensions"/> has the methods for strings and JSON.
/// </summary>
public sealed partial class KvClient : IKvClient, IAsyncDisposable, IDisposable
{
    /// <summary>The name of the <see cref="System.Diagnostics.ActivitySource"/> that has a span for each get, write and page of a scan.</summary>
    public const string ActivitySourceName = "KvStore.Client";

    /// <summary>The name of the <see cref="System.Diagnostics.Metrics.Meter"/> with durations, retries and connections.</summary>
    public const string MeterName = "KvStore.Client";

    private readonly KvClientOptions _options;
    private readonly ChannelPool _channels;
    private readonly Router _router;
    private readonly RequestRunner _runner;
    private Session? _session;
    private KvClient? _onOwnThreads;

    /// <summary>Whether a node has answered once. Until then, a write could get no idempotency id, and a read no session.</summary>
    private volatile bool _hasConnected;

    /// <summary>Creates a client of the cluster that the environment names: see <see cref="KvClientOptions.FromEnvironment"/>. It connects lazily.</summary>
    public KvClient()
        : this(KvClientOptions.FromEnvironment())
    {
    }

    /// <summary>Creates a client that connects lazily.</summary>
    /// <inheritdoc cref="KvClientOptions.Parse"/>
    public KvClient(string connection)
        : this(KvClientOptions.Parse(connection))
    {
    }

    /// <summary>Creates a client that connects with its first request, so a program can start while the cluster is down.</summary>
    /// <exception cref="KvException">There is no endpoint, or one is malformed.</exception>
    public KvClient(KvClientOptions options)
        : this(options, sibling: null)
    {
    }

    private KvClient(KvClientOptions options, KvClient? sibling)
    {
        if (options.Endpoints.Count == 0) throw new KvException(KvError.InvalidRequest, "no endpoint is given");
        foreach (var endpoint in options.Endpoints) Require.Endpoint(endpoint);
        _options = options;
        _channels = new ChannelPool(options, sibling?._channels);
        _router = new Router(options, _channels);
        _channels.TopologySeen = _router.LearnTopology;
        _runner = new RequestRunner(_router, _channels.Ids, options.Timers);
        Admin = new KvAdmin(this);
    }

    internal LockContention Contention { get; } = new();

    /// <summary>The operator's requests: status, membership, tokens, conflicts and recovery.</summary>
    public KvAdmin Admin { get; }

    /// <summary>The topology that the client routes by. Null in coordinator-only mode, and until the cluster is bootstrapped.</summary>
    internal TopologyReply? KnownTopology => _router.Table?.Topology;

    /// <summary>The cluster time as the nodes reported it, in milliseconds since the Unix epoch. 0 = unknown.</summary>
    public ulong ClusterTimeMs => _channels.Ids.NowMs;

    /// <summary>The credentials that the client authenticates with. Null if it has none, as on an open cluster.</summary>
    internal Credentials? Credentials => _channels.Credentials;

    /// <summary>Whether at least one connection is open.</summary>
    public bool HasOpenConnection => _channels.HasOpenConnection;

    internal KvClientOptions Options => _options;

    internal string FirstEndpoint => _options.Endpoints[0];

    internal bool IsDisposed { get; private set; }

    internal bool AcceptsAnyCluster => _options.ClusterId == 0;

    /// <summary>
    /// A second client of the same cluster, whose requests need no thread of the pool. Callers that block may hold all of
    /// those. It has a thread for each connection, and completes requests there, so a continuation must not block.
    /// </summary>
    internal KvClient OnOwnThreads
    {
        get
        {
            lock (_channels)
            {
                if (IsDisposed || _onOwnThreads is not null) return _onOwnThreads ?? this;
                var options = _options with { HasOwnThreads = true, InlineCompletions = true, ConnectionsPerNode = 1, ConnectionChanged = null };
                _onOwnThreads = new KvClient(options, this);
                if (KnownTopology is { } known) _onOwnThreads.Install(known);
                _onOwnThreads._router.Fetch = _onOwnThreads.FetchInBackgroundAsync;
                return _onOwnThreads;
            }
        }
    }

    /// <summary>Connects to the cluster that the environment names: see <see cref="KvClientOptions.FromEnvironment"/>.</summary>
    /// <exception cref="KvException">No endpoint answers (<see cref="KvError.Unreachable"/>), or a node refuses the handshake.</exception>
    public static Task<KvClient> ConnectAsync(CancellationToken cancellation = default) => ConnectAsync(KvClientOptions.FromEnvironment(), cancellation);

    /// <summary>Connects to a cluster.</summary>
    /// <param name="connection">"host:port[,host:port...]", or the kvd:// connection string that `kvctl token create` prints.</param>
    /// <exception cref="FormatException">The text is neither.</exception>
    /// <exception cref="KvException">No endpoint answers (<see cref="KvError.Unreachable"/>), or a node refuses the handshake.</exception>
    public static Task<KvClient> ConnectAsync(string connection, CancellationToken cancellation = default) =>
        ConnectAsync(KvClientOptions.Parse(connection), cancellation);

    /// <summary>Connects to the first endpoint that answers and learns the topology from it.</summary>
    /// <exception cref="KvException">No endpoint answers (<see cref="KvError.Unreachable"/>), or a node refuses the handshake.</exception>
    [OverloadResolutionPriority(1)]
    public static async Task<KvClient> ConnectAsync(KvClientOptions options, CancellationToken cancellation = default)
    {
        var client = new KvClient(options);
        try
        {
            await Seeds.ReachAnyAsync(client._router.Seeds, options.Timeout, cancellation).ConfigureAwait(false);
            client._hasConnected = true;
            if (!options.CoordinatorOnly) await client.LearnTopologyAsync(cancellation).ConfigureAwait(false);
            return client;
        }
        catch
        {
            await client.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Stores a value. The memory of the key and the value must not change until the task has completed.</summary>
    public ValueTask<WriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, WriteOptions options = default, CancellationToken cancellation = default) =>
        WriteAsync(new WriteOperation(WriteKind.Put, key, value), options, cancellation);

    /// <summary>Deletes a key. An absent key is not an error: see <see cref="WriteResult.Existed"/>.</summary>
    public ValueTask<WriteResult> DeleteAsync(ReadOnlyMemory<byte> key, WriteOptions options = default, CancellationToken cancellation = default) =>
        WriteAsync(new WriteOperation(WriteKind.Delete, key), options, cancellation);

    /// <summary>Adds to a counter, and returns the sum. See <see cref="WriteOperation.Add(KvBytes, long)"/>.</summary>
    /// <exception cref="KvException"><see cref="KvError.NotANumber"/> if the key has another value, or the sum overflows.</exception>
    public async ValueTask<long> AddAsync(ReadOnlyMemory<byte> key, long amount, WriteOptions options = default, CancellationToken cancellation = default) =>
        (await WriteAsync(WriteOperation.Add(key, amount), options, cancellation).ConfigureAwait(false)).Sum
        ?? throw new KvException(KvError.ProtocolViolation, "the reply to an add has no sum", Outcome.Unknown);

    /// <summary>
    /// Keeps a copy of the records with a prefix. The first update has all of them, and each later one has changes. The watch continues through failovers and
    /// restarts. It fetches changes only while the caller waits for the next update.
    /// </summary>
    /// <exception cref="KvException">The first copy cannot be read in time, the token does not allow the watch, or the copy is too large.</exception>
    /// <exception cref="OperationCanceledException">The caller has cancelled it.</exception>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(ReadOnlyMemory<byte> prefix, WatchOptions? options = null, CancellationToken cancellation = default)
    {
        options ??= new WatchOptions();
        if (options.Timeout == TimeSpan.Zero) options = options with { Timeout = _options.Timeout };
        return ClientWatch.RunAsync(this, prefix.ToArray(), options, cancellation);
    }

    /// <summary>Creates a lease, which renews itself until it is disposed. See <see cref="WriteOperation.Grant"/>.</summary>
    public Task<KvLease> GrantAsync(ReadOnlyMemory<byte> name, TimeSpan ttl, CancellationToken cancellation = default) =>
        KvLease.GrantAsync(this, name.ToArray(), ttl, cancellation);

    /// <summary>Waits until the key has no record, and acquires it as a lock. Waiters have no guaranteed order.</summary>
    /// <exception cref="KvException">
    /// <see cref="LockOptions.Wait"/> is over: <see cref="KvError.ConditionFailed"/> if the lock is still held. The same code comes without a wait if the key
    /// has a record without a lease, because no holder would release that.
    /// </exception>
    /// <exception cref="OperationCanceledException">The caller has cancelled the wait.</exception>
    public Task<KvLock> LockAsync(ReadOnlyMemory<byte> key, LockOptions? options = null, CancellationToken cancellation = default) =>
        new LockWaiter(this, key.ToArray(), options ?? new LockOptions()).AcquireAsync(cancellation);

    /// <summary>Looks up the outcome of a write by its idempotency id. If the write has not taken effect yet, it never will.</summary>
    /// <param name="key">One of the keys of the write.</param>
    /// <returns>The result of the attempt that took effect.</returns>
    /// <exception cref="KvException">The write had no effect and never will (<see cref="Outcome.NotApplied"/>), or its outcome is still unknown.</exception>
    public async ValueTask<WriteResult> OutcomeAsync(IdempotencyId id, ReadOnlyMemory<byte> key, CancellationToken cancellation = default)
    {
        if (id.IsNone)
            throw new KvException(KvError.InvalidRequest, "only a write with an id can be looked up: give it one when you send it", Outcome.Unknown);
        try
        {
            return await WriteAsync(new WriteOperation(WriteKind.Check, key), new WriteOptions(RequestId: id), cancellation).ConfigureAwait(false);
        }
        catch (KvException failure) when (!failure.Code.IsVerdict())
        {
            // Only the lookup was refused, which says nothing about the write.
            throw failure.As(Outcome.Unknown);
        }
    }

    /// <summary>Sends several operations in one request, and returns their results in the same order.</summary>
    /// <param name="operations">1 to 1,000 operations, at most 16 MiB. The memory must not change until the task has completed.</param>
    /// <param name="options">Its time to live applies to each put, and its condition to each operation, that has none of its own.</param>
    /// <param name="perPartition">
    /// If false, all keys must share a partition, and the batch is atomic. If true, each partition's part is atomic, each result has its own outcome, and the
    /// batch is not retried when its reply is lost.
    /// </param>
    public async ValueTask<WriteResult[]> BatchAsync(
        ReadOnlyMemory<WriteOperation> operations, WriteOptions options = default, bool perPartition = false, CancellationToken cancellation = default)
    {
        var size = Require.Batch(operations.Span);
        operations = BatchDefaults.Apply(operations, options);
        var deadline = DeadlineOf(options.Timeout);
        await EnsureConnectedAsync(deadline, Outcome.NotApplied, cancellation).ConfigureAwait(false);
        var sender = new BatchSender(this, _router, _runner, options, deadline, cancellation);
        var results = await sender.SendAsync(operations, size, perPartition).ConfigureAwait(false);
        if (perPartition) await sender.RetryPartsAsync(operations, results).ConfigureAwait(false);
        foreach (ref readonly var result in results.AsSpan()) Learn(result);
        return results;
    }

    /// <summary>Sends an atomic batch that is already encoded. The node checks its limits.</summary>
    /// <param name="batch">1 to 1,000 operations on keys of one partition. It must not change until the task has completed.</param>
    /// <param name="mode">When the batch is acknowledged. The default value means strong.</param>
    /// <returns>The result that all operations share.</returns>
    internal ValueTask<WriteResult> BatchAsync(WriteBatch batch, WriteMode mode, CancellationToken cancellation = default) =>
        BatchAsync(batch, mode, hasId: true, cancellation);

    /// <param name="hasId">Without an idempotency id, the batch is not repeated after a lost reply.</param>
    internal async ValueTask<WriteResult> BatchAsync(WriteBatch batch, WriteMode mode, bool hasId, CancellationToken cancellation)
    {
        var operations = batch.GetEnumerator();
        if (!operations.MoveNext()) throw new KvException(KvError.InvalidRequest, "a batch has at least one operation", Outcome.NotApplied);
        var target = PrimaryOf(operations.Current.Key);
        var deadline = DeadlineOf(default);
        await EnsureConnectedAsync(deadline, Outcome.NotApplied, cancellation).ConfigureAwait(false);
        var id = hasId ? IdFor(new WriteOptions(mode), deadline) : default;
        var result = await _runner.RunAsync<EncodedWrite, WriteResult>(
            new EncodedWrite(batch, mode, id), WriteReply.DecodeAtomic, target, deadline, default, cancellation)
            .ConfigureAwait(false);
        Learn(result);
        return result;
    }

    /// <summary>Reads one key. An absent key is a result, not an error.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<ReadResult> GetAsync(ReadOnlyMemory<byte> key, ReadOptions options = default, CancellationToken cancellation = default)
    {
        Require.Key(key, Outcome.None);
        var deadline = DeadlineOf(options.Timeout);
        await EnsureConnectedAsync(deadline, Outcome.None, cancellation).ConfigureAwait(false);
        var partition = _router.PartitionOf(key.Span);
        var body = new SingleGet(key, options.Consistency, AtLeastOf(options, partition));
        var target = new Target(partition, options.Consistency != ReadConsistency.Nearest);
        var result = await _runner.RunAsync(body, GetReply.DecodeSingle, target, deadline, options.Trace, cancellation).ConfigureAwait(false);
        Learn(result);
        return result;
    }

    /// <summary>
    /// Reads several keys, in parallel from the nodes that hold them. The results are in the order of the keys; each has its own
    /// <see cref="ReadResult.Error"/>. For a key that has failed, <see cref="ReadResult.Found"/> and <see cref="ReadResult.Value"/> throw that error.
    /// The keys of one partition are read at one moment, as far as they fit into one reply (1,000 keys, 16 MiB).
    /// </summary>
    /// <param name="keys">Any number of keys. More than 1,000 for one node are sent in several requests.</param>
    public async ValueTask<ReadResult[]> GetManyAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadOptions options = default, CancellationToken cancellation = default)
    {
        var results = new ReadResult[keys.Count];
        var valid = Require.EachKey(keys, results);
        var deadline = DeadlineOf(options.Timeout);
        await EnsureConnectedAsync(deadline, Outcome.None, cancellation).ConfigureAwait(false);
        if (!options.AtLeast.IsNone && valid.Select(place => _router.PartitionOf(keys[place].Span)).Distinct().Count() > 1)
            throw new KvException(
                KvError.InvalidRequest,
                "AtLeast names a revision of one partition, and these keys lie in several: read them one by one, or give them one {tag}");
        await new MultiKeyGet(_router, _runner, keys, results, options, partition => AtLeastOf(options, partition), deadline, cancellation)
            .RunAsync(valid).ConfigureAwait(false);

        foreach (ref var result in results.AsSpan())
        {
            if (result.Error == KvError.None) Learn(result);
            else result = result with { ThrowsError = true };
        }

        return results;
    }

    /// <summary>Reads records in key order, page after page, from <see cref="ScanRequest.Cursor"/> or the beginning to the end.</summary>
    public async IAsyncEnumerable<ScanPage> ScanAsync(ScanRequest request, [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        var pages = ScanPages.ReadAsync(request, next => ScanPageAsync(next, default, cancellation).AsTask());
        await foreach (var page in pages.ConfigureAwait(false)) yield return page;
    }

    /// <summary>Reads one page of a scan.</summary>
    /// <param name="timeout">Zero means <see cref="KvClientOptions.Timeout"/>.</param>
    public async ValueTask<ScanPage> ScanPageAsync(ScanRequest request, TimeSpan timeout = default, CancellationToken cancellation = default)
    {
        var (scan, deadline) = (new OtherRequest(FrameType.Scan, request.Encode, isRepeatable: true), DeadlineOf(timeout));
        await EnsureConnectedAsync(deadline, Outcome.None, cancellation).ConfigureAwait(false);

        // One partition has all keys of a hash tag. Another node would forward the request, and copy the page.
        var target = KeyPartition.TagOf(request.Prefix.Span).Length < request.Prefix.Length
            ? new Target(_router.PartitionOf(request.Prefix.Span), request.Consistency != ReadConsistency.Nearest)
            : Target.AnyNode;
        return await _runner.RunAsync(scan, ScanReply.Decode, target, deadline, default, cancellation)
            .ConfigureAwait(false);
    }

    /// <summary>Closes all connections. Requests in flight fail with <see cref="KvError.ConnectionLost"/>.</summary>
    public void Dispose()
    {
        lock (_channels) IsDisposed = true;
        _onOwnThreads?.Dispose();
        _channels.Dispose();
    }

    /// <inheritdoc cref="Dispose"/>
    public ValueTask DisposeAsync()
    {
        Dispose();
        return default;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<WriteResult> WriteAsync(WriteOperation operation, WriteOptions options, CancellationToken cancellation)
    {
        operation = operation with
        {
            TtlMs = options.TtlMs,
            Condition = options.Condition,
            Lease = options.Lease,
            KeepsTtl = options.KeepsTtl,
            ReturnsPrevious = options.ReturnsPrevious,
        };
        Require.Operation(operation);
        var deadline = DeadlineOf(options.Timeout);
        await EnsureConnectedAsync(deadline, Outcome.NotApplied, cancellation).ConfigureAwait(false);
        var body = new SingleWrite(operation, options.Mode, IdFor(options, deadline));
        var result = await _runner.RunAsync(body, WriteReply.DecodeSingle, PrimaryOf(operation.Key.Span), deadline, options.Trace, cancellation)
            .ConfigureAwait(false);
        Learn(result);
        return result;
    }

    internal Target PrimaryOf(ReadOnlySpan<byte> key) => new(_router.PartitionOf(key), ToPrimary: true);

    /// <summary>Sends one attempt of a watch's poll.</summary>
    internal ValueTask<ChangesReply> PollAsync(ChangesRequest poll) => _runner.RunOnceAsync(
        poll.Node, new OtherRequest(FrameType.Changes, poll.Encode, isRepeatable: true), ChangesReply.Decode,
        new Deadline(DeadlineOf(default).TickMs + poll.WaitMs));

    /// <summary>Makes one attempt of a long poll of the history, at its primary if that can be reached.</summary>
    internal ValueTask<HistoryReply> PollAsync(HistoryRequest poll) => _runner.RunOnceAsync(
        _router.Table is { } table ? table.LeaderOf(KeyPartition.Of(EtcdKeys.Prefix, table.Topology.PartitionCount)) : default,
        new OtherRequest(FrameType.History, poll.Encode, isRepeatable: true), HistoryReply.Decode, new Deadline(DeadlineOf(default).TickMs + poll.WaitMs));

    /// <inheritdoc cref="ChannelPool.EndBackoffIfDisconnected"/>
    internal void EndBackoffIfDisconnected() => _channels.EndBackoffIfDisconnected();

    internal ValueTask<HistoryReply> HistoryAsync(HistoryRequest request, CancellationToken cancellation) => AskAsync(
        PrimaryOf(EtcdKeys.Prefix), new OtherRequest(FrameType.History, request.Encode, isRepeatable: true), HistoryReply.Decode, default, cancellation);

    internal IdempotencyId IdFor(in WriteOptions options, Deadline deadline) =>
        options.RequestId.IsNone && options.Mode != WriteMode.Fast ? _channels.Ids.Next(deadline) : options.RequestId;

    internal ValueTask<T> AskAsync<T>(
        Target target, OtherRequest request, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, CancellationToken cancellation) =>
        _runner.RunAsync(request, decode, target, DeadlineOf(timeout), default, cancellation);

    /// <summary>Sends a request to one particular node, without retries.</summary>
    internal ValueTask<T> AskAsync<T>(
        string endpoint, OtherRequest request, Func<ReadOnlySpan<byte>, T> decode, TimeSpan timeout, CancellationToken cancellation)
    {
        Require.Endpoint(endpoint);
        return _runner.RunAtAsync(_channels.Get(endpoint), request, decode, DeadlineOf(timeout), cancellation);
    }

    /// <param name="outcome">What a failure means for the caller's request.</param>
    internal async ValueTask<TopologyReply> FetchTopologyAsync(TimeSpan timeout, CancellationToken cancellation, Outcome outcome = Outcome.None)
    {
        TopologyReply topology;
        try
        {
            var request = new OtherRequest(FrameType.Topology);
            topology = await AskAsync(Target.AnyNode, request, TopologyReply.Decode, timeout, cancellation)
                .ConfigureAwait(false);
        }
        catch (KvException failure) when (!_hasConnected || outcome != Outcome.None)
        {
            throw (failure.Code == KvError.Unreachable ? Seeds.LastFailureOf(_router.Seeds) ?? failure : failure).As(outcome);
        }

        _channels.PreferLocalSockets(topology);
        if (!_options.CoordinatorOnly) Install(topology);
        _router.Fetch ??= FetchInBackgroundAsync;
        _hasConnected = true;
        return topology;
    }

    private Task<TopologyReply> FetchInBackgroundAsync() => FetchTopologyAsync(default, default).AsTask();

    private Task EnsureConnectedAsync(Deadline deadline, Outcome outcome, CancellationToken cancellation) => _hasConnected
        ? Task.CompletedTask
        : FetchTopologyAsync(TimeSpan.FromMilliseconds(Math.Max(1, deadline.RemainingMs)), cancellation, outcome).AsTask();

    private async Task LearnTopologyAsync(CancellationToken cancellation)
    {
        _router.Fetch = FetchInBackgroundAsync;
        try
        {
            await FetchTopologyAsync(default, cancellation).ConfigureAwait(false);
        }
        catch (KvException exception) when (exception.Code == KvError.NotInitialized)
        {
            // The client can still send status and init requests. The node refuses those that need a cluster.
        }
    }

    private void Install(TopologyReply topology)
    {
        _router.Install(topology);
        if (_options.SessionConsistency && _session is var session && session?.Fits(topology) != true)
            Interlocked.CompareExchange(ref _session, new Session(topology.ClusterId, topology.PartitionCount), session);
    }

    private WireRevision AtLeastOf(in ReadOptions options, ushort? partition)
    {
        // The revision of a detached write has no log index, so it cannot be compared.
        if (options.Consistency == ReadConsistency.Quorum || partition is not { } known || _session is not { } session
            || options.AtLeast is { Index: 0, IsNone: false }) return options.AtLeast;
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

    internal Deadline DeadlineOf(TimeSpan timeout) => Deadline.After(timeout == TimeSpan.Zero ? _options.Timeout : timeout);
}
