using System.Buffers;
using System.Collections.Concurrent;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Protocol.Client;
using ReadResult = KvStore.Protocol.Messages.ReadResult;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>
/// A node that speaks the protocol over a real socket and answers as told. Untold, it is a store of its own in memory, member n1
/// of a cluster of three whose topology it knows.
/// </summary>
internal sealed class ScriptedNode : IAsyncDisposable
{
    private readonly StubNode _stub;
    private readonly Dictionary<FrameType, Func<StubRequest, ScriptedReply>> _script = [];
    private readonly SortedDictionary<string, byte[]> _records = new(StringComparer.Ordinal);
    private readonly ConcurrentQueue<Exception> _failures = [];
    private ulong _index;

    public ScriptedNode() => _stub = new StubNode(1, Answer) { HandlesAll = true };

    public string Address => _stub.Address;

    /// <summary>The bodies of the requests received, by type.</summary>
    public ConcurrentQueue<(FrameType Type, byte[] Body)> Received { get; } = [];

    /// <summary>So many were accepted.</summary>
    public int Connections => _stub.Connections;

    /// <summary>A node that is the whole cluster: a client that knows the topology finds every primary and replica there.</summary>
    public static ScriptedNode Whole(FeatureLevel? level = null)
    {
        var node = new ScriptedNode();
        var sample = Samples.Topology();
        sample = sample with { Level = level ?? sample.Level };
        var topology = sample with { Members = [.. sample.Members.Select(m => m with { Address = node.Address })] };
        node.On(FrameType.Cut, _ => ScriptedReply.Of(FrameType.CutReply, new CutReply(1, 1, false, 0).Encode));
        return node.On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, topology.Encode));
    }

    /// <summary>As <see cref="Whole"/>, with the manual policy of a new cluster.</summary>
    public static ScriptedNode WithHistory()
    {
        var reply = new KeyHistoryReply(new([HistoryPolicy.Initial]), 0, default, []) { Room = new(1 << 28, 1 << 28) };
        return Whole(FeatureLevel.Newest)
            .On(FrameType.KeyHistory, _ => ScriptedReply.Of(FrameType.KeyHistoryReply, reply.Encode));
    }

    /// <summary>Answers requests of a type by the given function.</summary>
    public ScriptedNode On(FrameType type, Func<byte[], ScriptedReply> reply) => OnRequest(type, request => reply(request.Body));

    /// <summary>As <see cref="On"/>, for an answer that depends on the connection.</summary>
    public ScriptedNode OnRequest(FrameType type, Func<StubRequest, ScriptedReply> reply)
    {
        _script[type] = reply;
        return this;
    }

    /// <summary>Answers requests of a type by an error.</summary>
    public ScriptedNode Refuse(FrameType type, ErrorReply error) => On(type, _ => ScriptedReply.Of(FrameType.Error, error.Encode));

    /// <summary>The only request of the type that came.</summary>
    public byte[] Only(FrameType type) => Received.Single(r => r.Type == type).Body;

    public async ValueTask DisposeAsync()
    {
        await _stub.DisposeAsync();
        if (!_failures.IsEmpty) throw new AggregateException("a script has failed", _failures);
    }

    private void Answer(StubRequest request)
    {
        if (request.Type is not (FrameType.Hello or FrameType.Ping)) Received.Enqueue((request.Type, request.Body));
        var reply = ScriptedReply.Close;
        try
        {
            reply = _script.TryGetValue(request.Type, out var script) ? script(request) : Default(request.Type, request.Body);
        }
        catch (Exception failure)
        {
            _failures.Enqueue(failure);
        }

        if (reply.Closes) request.Connection.Close();
        else if (!reply.IsSilent) request.Reply(reply.Type, output => output.Write(reply.Body));
    }

    private ScriptedReply Default(FrameType type, byte[] body) => type switch
    {
        FrameType.Hello => ScriptedReply.Of(FrameType.HelloAck, new HelloAck { Node = 1, ClusterId = Samples.ClusterId, TopologyVersion = 12 }.Encode),
        FrameType.Ping => ScriptedReply.Of(FrameType.Pong, _ => { }),
        FrameType.Topology => ScriptedReply.Of(FrameType.TopologyReply, Samples.Topology().Encode),
        FrameType.Write => Write(body),
        FrameType.Get => Get(body),
        FrameType.Scan => Scan(ScanRequest.Decode(body)),
        FrameType.Explain => ScriptedReply.Of(FrameType.ExplainReply, Samples.Explain.Encode),
        FrameType.KeyHistory => ScriptedReply.Of(
            FrameType.KeyHistoryReply, new KeyHistoryReply(HistoryPolicies.None, 0, default, []).Encode),
        FrameType.Tokens when body.Length > 0 =>
            ScriptedReply.Of(FrameType.TokensReply, new TokensReply(IsSecured: true, []).Encode),
        FrameType.ChangeTopology when ChangeRequest.Decode(body) is ChangeRequest.MarkRestore =>
            ScriptedReply.Of(FrameType.ChangeTopologyReply, new ChangeReply { Version = 13 }.Encode),
        FrameType.Services => ScriptedReply.Of(FrameType.ServicesReply, Rollouts.Reports.Reply().Encode),
        _ => ScriptedReply.Close,
    };

    private ScriptedReply Write(byte[] body)
    {
        var request = WriteRequestView.Decode(body);
        var results = new List<WriteResult>();
        foreach (var operation in request) results.Add(Write(request.Mode, operation));
        return ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, results[0].Requested, results.ToArray()));
    }

    private WriteResult Write(WriteMode mode, in WriteOperationView operation)
    {
        var key = Text(operation.Key);
        lock (_records)
        {
            var existed = _records.ContainsKey(key);
            if (operation.Kind == WriteKind.Put) _records[key] = operation.Value.ToArray();
            else _records.Remove(key);
            return new WriteResult
            {
                Outcome = Outcome.Applied,
                Requested = mode,
                Achieved = mode,
                Revision = Samples.Revision with { Index = ++_index },
                Partition = 3,
                Primary = 1,
                AckedBy = default(NodeList).With(1).With(2),
                Existed = existed,
            };
        }
    }

    private ScriptedReply Get(byte[] body)
    {
        var request = GetRequestView.Decode(body);
        var results = new List<ReadResult>();
        lock (_records)
        {
            foreach (var key in request)
            {
                var found = _records.TryGetValue(Text(key.Key), out var value);
                results.Add(new ReadResult
                {
                    Found = found,
                    Value = value,
                    Revision = found ? Samples.Revision : default,
                    Achieved = request.Consistency,
                    ServedBy = 1,
                    StalenessMs = 5,
                });
            }
        }

        return ScriptedReply.Of(FrameType.GetReply, output => GetReply.Encode(output, results.ToArray()));
    }

    private ScriptedReply Scan(ScanRequest request)
    {
        lock (_records)
        {
            var after = Text(request.Cursor.Span);
            var matching = _records.Where(r => r.Key.StartsWith(Text(request.Prefix.Span), StringComparison.Ordinal)
                && string.CompareOrdinal(r.Key, Text(request.Start.Span)) >= 0
                && (after.Length == 0 || string.CompareOrdinal(r.Key, after) > 0)).ToArray();
            var page = matching.Take((int)request.LimitRecords).Select(r => new ScanRecord(
                Bytes(r.Key), request.KeysOnly ? default(ReadOnlyMemory<byte>) : r.Value, Samples.Revision, null)).ToArray();
            var more = matching.Length > page.Length;
            var reply = new ScanPage { Records = page, More = more, Cursor = more ? page[^1].Key : default, Achieved = request.Consistency, StalenessMs = 5 };
            return ScriptedReply.Of(FrameType.ScanReply, output => ScanReply.Encode(output, reply));
        }
    }

    private static string Text(ReadOnlySpan<byte> bytes) => System.Text.Encoding.Latin1.GetString(bytes);

    private static byte[] Bytes(string text) => System.Text.Encoding.Latin1.GetBytes(text);
}
