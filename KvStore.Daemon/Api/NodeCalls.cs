using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using KvStore.Core.Node.Requests;
using KvStore.Core.Ring;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api;

/// <summary>
/// Sends native requests to the node for one caller, and reserves the memory of their results. Each fails only with a
/// <see cref="KvException"/>.
/// </summary>
/// <param name="timeout">The time limit of each request.</param>
internal sealed class NodeCalls(ApiContext node, ICaller caller, Principal principal, TimeSpan timeout, TraceContext trace) : IPollTransport
{
    /// <summary>An event loop copies or renders so many bytes itself.</summary>
    private const int SmallBytes = 64 << 10;

    public static TimeSpan DefaultTimeout { get; } = TimeSpan.FromSeconds(5);

    public TimeSpan Timeout => timeout;

    /// <exception cref="KvException">The node has no cluster.</exception>
    public Topology Topology => node.Host.Cluster?.Topology ?? throw new KvException(node.Host.WhyNot.Code, node.Host.WhyNot.Message);

    public KeyHistoryReader Histories => new(Topology.Level, Topology.PartitionCount, request => HistoryAsync(request))
    {
        IncludesManual = Origin.IsManual,
    };

    /// <summary>Whether the writes are manual changes, and the reads of histories include those.</summary>
    public WriteOrigin Origin { get; init; }

    bool IPollTransport.IsClosed => false;

    /// <summary>How much of the timeout the caller has spent waiting for its admission.</summary>
    public long WaitedNs { get; set; }

    public NodeCalls WithDefaultTimeout() => new(node, caller, principal, DefaultTimeout, trace) { Origin = Origin };

    public ValueTask<ReadResult> GetAsync(ReadOnlyMemory<byte> key, ReadConsistency consistency) => GetAsync(new SingleGet(key, consistency, default));

    /// <summary>Each result has its own error.</summary>
    public Task<ReadResult[]> GetManyAsync(IEnumerable<byte[]> keys, ReadConsistency consistency) =>
        Send(new MultiGet([.. keys.Select(key => new GetKey(key, default))], consistency), FrameType.GetReply, GetReply.Decode);

    /// <summary>Reads a record without its value. <see cref="ReadResult.OmittedBytes"/> is the value's size.</summary>
    public ValueTask<ReadResult> GetSizeAsync(ReadOnlyMemory<byte> key, ReadConsistency consistency) =>
        GetAsync(new SingleGet(key, consistency, default, sizesOnly: true));

    /// <param name="isKept">Whether the page takes memory until the request ends.</param>
    public Task<ScanPage> ScanAsync(ScanRequest scan, bool isKept = true) =>
        Send(new OtherRequest(FrameType.Scan, scan.Encode), FrameType.ScanReply, ScanReply.Decode, isKept: isKept);

    /// <summary>The page is valid until the route has returned.</summary>
    public Task<ScanPage> ListAsync(ScanRequest scan) => caller.Pooled is { } pooled
        ? Send(new OtherRequest(FrameType.Scan, scan.Encode), FrameType.ScanReply, pooled.DecodePage)
        : ScanAsync(scan);

    /// <param name="isKept">Whether the page takes memory until the request ends.</param>
    public Task<KeyHistoryReply> HistoryAsync(KeyHistoryRequest request, bool isKept = true) => Send(
        new OtherRequest(FrameType.KeyHistory, request.Encode), FrameType.KeyHistoryReply, KeyHistoryReply.Decode, isKept: isKept);

    public Task<LeasesReply> LeasesAsync(LeasesRequest request) =>
        Send(new OtherRequest(FrameType.Leases, request.Encode), FrameType.LeasesReply, LeasesReply.Decode);

    public Task<SizesReply> SizesAsync(SizesRequest request) =>
        Send(new OtherRequest(FrameType.Sizes, request.Encode), FrameType.SizesReply, SizesReply.Decode);

    public Task<ActivityReply> ActivityAsync() => Send(new OtherRequest(FrameType.Activity), FrameType.ActivityReply, ActivityReply.Decode);

    /// <inheritdoc cref="KvAdmin.ServicesAsync"/>
    public async ValueTask<ServicesReply> ServicesAsync(byte[] prefix)
    {
        var request = new OtherRequest(FrameType.Services, output => output.Write(prefix));
        return await Send(request, FrameType.ServicesReply, ServicesReply.Decode);
    }

    /// <param name="id">A strong write without one gets one of the node's.</param>
    public Task<WriteResult[]> WriteAsync(WriteOperation[] operations, WriteMode mode = WriteMode.Strong, IdempotencyId id = default, bool perPartition = false)
    {
        foreach (var operation in operations) Require.Operation(operation);
        if (id.IsNone && mode == WriteMode.Strong) id = node.NextId(timeout);
        var size = operations.Sum(operation => operation.Key.Length + operation.Value.Length);

        // A manual request without a stamp is a command of its own.
        var author = !Origin.IsManual ? null
            : principal.ManualAuthor(Origin with { Stamp = Origin.Stamp ?? ChangeStamp.For(ChangeStamp.KeysOf(operations).Length) });
        return Send(new BatchWrite(operations, mode, perPartition, id, size), FrameType.WriteReply, WriteReply.Decode, author: author);
    }

    /// <summary>The first update comes when the watch has begun.</summary>
    public IAsyncEnumerable<WatchUpdate> WatchAsync(byte[] prefix, WatchOptions options, CancellationToken cancellation) =>
        Watcher.RunAsync(this, prefix, options with { KeysOnly = true, Timeout = timeout }, cancellation);

    /// <summary>Continues on the node's worker if there are too many bytes for an event loop.</summary>
    public async ValueTask LeaveLoopForAsync(long bytes)
    {
        if (bytes > SmallBytes) await node.Worker.SwitchTo(caller.Address.Host);
    }

    /// <summary>Returns a buffer for the body of the response, which the caller must not dispose.</summary>
    public FrameBuffer NewBody() => caller.Pooled?.NewBuffer() ?? new FrameBuffer();

    /// <summary>Reserves the memory for rendering a body of this size.</summary>
    /// <exception cref="KvException">There is no memory for it now.</exception>
    public async ValueTask ReserveAsync(long bytes)
    {
        if (bytes <= SmallBytes) return;
        await LeaveLoopForAsync(bytes);
        Reserve(bytes);
    }

    /// <summary>Reserves the memory for rendering keys and values as JSON, which may take six times their size.</summary>
    /// <param name="copies">How many copies of the JSON the caller makes.</param>
    /// <param name="mayBeCompact">Whether the caller can set <see cref="DocumentWriter.IsCompact"/>.</param>
    /// <returns>Whether it must set that, because the JSON would be too large otherwise.</returns>
    /// <exception cref="KvException">There is no memory for it now, or there never will be.</exception>
    public async ValueTask<bool> ReserveJsonAsync(
        IEnumerable<ReadOnlyMemory<byte>> fields, long otherBytes, int copies, bool mayBeCompact = false)
    {
        var bytes = fields.Sum(field => (long)field.Length);
        if (bytes + otherBytes <= SmallBytes) return false;
        await LeaveLoopForAsync(bytes + otherBytes);
        var (needed, room) = (Needed(isCompact: false), Limits.ConnectionBytes - Limits.LargeFrameBytes - bytes);
        var isCompact = mayBeCompact && needed > room;
        if (isCompact) needed = Needed(isCompact);
        if (needed > room)
            throw new KvException(KvError.TooLarge, "a value is too large for JSON")
            {
                Advice = "read it with format=raw, and list with keys_only=true",
            };
        Reserve(needed);
        return isCompact;

        long Needed(bool isCompact) =>
            copies * (otherBytes + fields.Sum(field => DocumentWriter.EstimateSize(field.Span, isCompact)));
    }

    /// <summary>The first poll goes to this node, whose reply names the primaries.</summary>
    ValueTask<IReadOnlyList<ushort>> IPollTransport.PrimariesAsync(TimeSpan timeout, CancellationToken cancellation) =>
        new(new ushort[Topology.PartitionCount]);

    ValueTask<ChangesReply> IPollTransport.PollAsync(ChangesRequest poll) =>
        new(Send(new OtherRequest(FrameType.Changes, poll.Encode), FrameType.ChangesReply, ChangesReply.Decode, poll.WaitMs));

    private void Reserve(long bytes)
    {
        if (caller.Reservation?.TryAdd(bytes) != true) throw ApiErrors.NoMemory();
    }

    private async ValueTask<ReadResult> GetAsync(SingleGet get)
    {
        var result = await Send(get, FrameType.GetReply, GetReply.DecodeSingle);
        return result.Error == KvError.None ? result : throw new KvException(result.Error, result.ErrorMessage) { Retryable = result.Retryable };
    }

    private Task<T> Send<TBody, T>(
        TBody request, FrameType due, Func<ReadOnlySpan<byte>, T> decode, uint waitMs = 0, Author? author = null, bool isKept = true)
        where TBody : struct, IRequestBody
    {
        var call = new Request<T>(this, caller, caller.Reservation, due, decode, isKept);
        var context = new RequestContext
        {
            Sink = call,
            Id = 1,
            DeadlineNs = node.Clock.BootTimeNs + (((long)timeout.TotalMilliseconds + waitMs) * 1_000_000) - WaitedNs,
            Principal = principal,
            Author = author,
            Client = caller.Address,
            Trace = trace,
        };
        using var body = new FrameBuffer();
        request.Encode(body);
        return call.Submit(node.Host, new RequestFrame { Type = request.Type, Body = body.Written, Context = context });
    }

    private void NoteError(KvError error) => node.Host.Activity.OnError(principal.Author, error);

    /// <param name="due">The type of the answer.</param>
    private sealed class Request<T>(
        NodeCalls calls, ICaller caller, MemoryReservation? memory, FrameType due, Func<ReadOnlySpan<byte>, T> decode,
        bool isKept)
        : LocalRequest<T>(memory, caller.Loop)
    {
        private readonly ClientMemory.Account? _account = memory?.Account;

        public override bool IsOpen => caller.AwaitsAnswer(isPoll: due == FrameType.ChangesReply);

        public override int CapacityBytes =>
            (int)Math.Max(ClientMemory.StepBytes, _account?.ResponseCapacityBytes ?? int.MaxValue);

        /// <summary>The answer to a write must not become a refusal, and that to a poll is dropped at once. Sizes have their own memory.</summary>
        protected override bool NeedsMemory(in Answer answer) =>
            isKept && answer.Type is not (FrameType.WriteReply or FrameType.ChangesReply or FrameType.SizesReply);

        protected override bool TryRead(in Answer answer, [MaybeNullWhen(false)] out T result) =>
            answer.TryRead(due, decode, out result);

        protected override Exception FailureOf(ErrorReply error)
        {
            calls.NoteError(error.Code);
            if (error.Code == KvError.Overloaded && caller is ApiConnection connection) connection.WasRefusedByNode = true;
            return new KvException(error, due == FrameType.WriteReply && error.Outcome == Outcome.None ? Outcome.Unknown : error.Outcome);
        }

        protected override Exception NoMemory() => ApiErrors.NoMemory();
    }
}
