using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation.Coordination;

/// <summary>Sends the writes of one client, and records what it is told.</summary>
internal sealed class SimWriter(SimLink link, CoordinationHistory history, string name)
{
    private const int MaxAttempts = 6;
    private const long TimeoutMs = 1_500;

    /// <summary>An id outlasts the run, and each jump of a clock.</summary>
    private const ulong IdMs = 12 * 3_600_000;

    private int _count;

    public SimLink Link => link;

    public CoordinationHistory History => history;

    public static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    /// <summary>Each put has a value of its own.</summary>
    public WriteOperation Put(string key) => new(WriteKind.Put, Utf8(key), Utf8($"{name}.{++_count}"));

    /// <summary>Sends a strong write with an idempotency id until its outcome is known. Some are repeated even then.</summary>
    /// <param name="ended">Gets null if the outcome is still unknown.</param>
    public void Write(WriteOperation[] operations, Action<ToldWrite?>? ended = null)
    {
        var id = IdempotencyId.Of((ulong)new SimClock(link.Cluster.World).WallMs + IdMs, Utf8($"{name}.{++_count}"));
        Attempt(operations, id, MaxAttempts, told =>
        {
            ended?.Invoke(told);
            if (link.Random.Chance(1, 10)) link.After(link.Random.Next(10_000), () => Attempt(operations, id, 1, _ => { }));
        });
    }

    /// <summary>Makes one attempt without an id.</summary>
    public void Send(int node, WriteMode mode, WriteOperation[] operations, long timeoutMs, Action<KvException?> ended) =>
        link.Send(node, FrameType.Write, body => WriteRequest.Encode(body, mode, operations), timeoutMs, (_, failure) => ended(failure));

    private void Attempt(WriteOperation[] operations, IdempotencyId id, int attempts, Action<ToldWrite?> ended) => link.Send(
        link.AnyNode(), FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, operations, requestId: id.Encoded.Span), TimeoutMs,
        (body, failure) =>
        {
            if (failure is null or { Code: KvError.ConditionFailed or KvError.LeaseGone or KvError.NotANumber }
                or { Code: KvError.NotFound })
            {
                var partition = link.Cluster.Topology.PartitionOf(operations[0].Key.Span).Value;
                history.Writes.Add(new ToldWrite($"{id}", partition, link.NowMs, failure?.Code ?? KvError.None, body is null ? [] : WriteReply.Decode(body)));
                ended(history.Writes[^1]);
            }
            else if (attempts > 1) link.After(link.Random.Next(300), () => Attempt(operations, id, attempts - 1, ended));
            else ended(null);
        });
}
