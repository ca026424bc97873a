using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.Etcd;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>Counts the requests and errors of each token, and samples their clients and keys. The listeners call it, on any thread.</summary>
internal sealed class ClientActivity(IClock clock)
{
    /// <summary>Each token is a label of two metrics. Later ones share a label.</summary>
    private const int MaxTokens = 100;

    private readonly ConcurrentDictionary<string, TokenCounts> _tokens = new();
    private readonly TokenCounts _anonymous = new("(anonymous)");
    private readonly TokenCounts _operators = new("(operator)");
    private readonly TokenCounts _others = new(TokenCounts.Others);
    private int _labels;

    public RequestSampler Sampler { get; } = new(clock);

    public IEnumerable<TokenCounts> Counts => _tokens.Values.Concat([_anonymous, _operators, _others]).Where(counts => counts.Requests > 0);

    /// <summary>Counts the requests that a token may have made. The tokens without a label share one count.</summary>
    public long RequestsOf(string token) => _tokens.GetValueOrDefault(token)?.Requests ?? (Volatile.Read(ref _labels) == MaxTokens ? _others.Requests : 0);

    /// <summary>Notes a request of the binary protocol, which may be malformed.</summary>
    public void OnRequest(Author client, FrameType type, ReadOnlySpan<byte> body)
    {
        CountsOf(client).CountRequest();
        if (Sampler.Draw() is not (> 0 and var weight)) return;
        try
        {
            Sample(weight, client, type, body);
        }
        catch (WireException)
        {
            Sampler.Add(weight, client, type.HasEffect(), key: default);
        }
    }

    public void OnEtcdCall(Author client, EtcdValidation call)
    {
        CountsOf(client).CountRequest();
        if (Sampler.Draw() is not (> 0 and var weight)) return;

        // A transaction names its key in the comparison, and again in each branch.
        var ranges = call.Accesses.DistinctBy(access => Convert.ToBase64String(access.Keys.Start.Span)).ToList();
        if (ranges.Count == 0) Sampler.Add(weight, client, call.MayWrite, key: default);
        else
        {
            var keys = ranges[Random.Shared.Next(ranges.Count)].Keys;
            Sampler.Add(weight, client, call.MayWrite, keys.Start.Span, isPrefix: !keys.IsKey, ranges.Count);
        }
    }

    /// <summary>A failed condition, an absent key and an ended lease are answers, and count as no error.</summary>
    public void OnError(Author? client, KvError error)
    {
        if (error is not (KvError.ConditionFailed or KvError.NotFound or KvError.LeaseGone)) CountError(client);
    }

    /// <inheritdoc cref="OnError"/>
    public void OnEtcdError(Author? client, GrpcCode error)
    {
        if (error is not (GrpcCode.FailedPrecondition or GrpcCode.NotFound)) CountError(client);
    }

    /// <summary>Frees the labels of the tokens that are revoked, or have expired.</summary>
    /// <param name="nowMs">The cluster time, or 0 if it is unknown.</param>
    public void ReleaseLabels(IEnumerable<AccessToken> tokens, ulong nowMs)
    {
        var valid = tokens.Where(token => token.EndsMs == 0 || token.EndsMs > nowMs).Select(token => token.Name);
        lock (_others)
            foreach (var name in _tokens.Keys.Except(valid))
                if (_tokens.TryRemove(name, out _)) _labels--;
    }

    private void CountError(Author? client)
    {
        if (client is null) return;
        CountsOf(client).CountError();
        if (Sampler.Draw() is > 0 and var weight) Sampler.AddError(weight, client);
    }

    private void Sample(int weight, Author client, FrameType type, ReadOnlySpan<byte> body)
    {
        switch (type)
        {
            case FrameType.Get:
                var get = GetRequestView.Decode(body);
                var skipped = Random.Shared.Next(get.Count);
                foreach (var key in get)
                    if (skipped-- == 0) Sampler.Add(weight, client, isWrite: false, key.Key, keys: get.Count);
                break;
            case FrameType.Write:
                var write = WriteRequestView.Decode(body);
                skipped = Random.Shared.Next(write.Count);
                foreach (var operation in write)
                    if (skipped-- == 0) Sampler.Add(weight, client, isWrite: true, operation.Key, keys: write.Count);
                break;
            default:
                var prefix = type == FrameType.Scan ? ScanRequest.Decode(body).Prefix
                    : type == FrameType.Changes ? ChangesRequest.Decode(body).Prefix : default;
                Sampler.Add(weight, client, type.HasEffect(), prefix.Span, isPrefix: true);
                break;
        }
    }

    private TokenCounts CountsOf(Author client)
    {
        if (client.Kind != AuthorKind.Token) return client.Kind == AuthorKind.Anonymous ? _anonymous : _operators;
        if (_tokens.TryGetValue(client.Name, out var known)) return known;
        if (Volatile.Read(ref _labels) == MaxTokens) return _others;
        lock (_others)
        {
            if (_labels < MaxTokens && _tokens.TryAdd(client.Name, new TokenCounts(client.Name))) _labels++;
            return _tokens.GetValueOrDefault(client.Name, _others);
        }
    }
}
