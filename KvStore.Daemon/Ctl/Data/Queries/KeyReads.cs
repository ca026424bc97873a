using System.Diagnostics;
using KvStore.Core.Timelines;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Data.Queries;

/// <summary>The result of `kvctl get` for one key.</summary>
internal readonly record struct KeyAnswer(
    ReadResult Result, RequestError? Error, long ElapsedUs, IReadOnlyList<TimelineStep>? Steps, long? EtcdRevision = null)
{
    public static KeyAnswer Of(KvException failure) => new(default, CtlError.Of(failure), 0, null);
}

/// <summary>
/// Reads keys on demand, with one request for each partition. So the keys of a partition show one moment, and an error keeps
/// the details that the reply for several partitions would lack.
/// </summary>
internal sealed class KeyReads(KvClient client, byte[][] keys, ReadOptions options, CtlContext context)
{
    /// <summary>For a key that shares its partition: their request, and the key's position in it.</summary>
    private readonly Dictionary<int, (Lazy<Task<KeyAnswer[]>> Request, int Position)> _shared = [];

    /// <summary>Finds the keys that share a partition.</summary>
    /// <exception cref="KvException">The node does not tell the topology.</exception>
    public async Task PlanAsync()
    {
        if (keys.Length == 1) return;
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        var groups = Enumerable.Range(0, keys.Length).Where(place => RequestFault.OfKey(keys[place]) is null)
            .GroupBy(place => KeyPartition.Of(keys[place], topology.PartitionCount))
            .SelectMany(partition => partition.Chunk(Limits.GetKeys));
        foreach (var places in groups.Where(places => places.Length > 1))
        {
            var request = new Lazy<Task<KeyAnswer[]>>(() => AskAsync(places));
            foreach (var (position, place) in places.Index()) _shared[place] = (request, position);
        }
    }

    /// <summary>Returns the answer for the key at a position. Call it once for each.</summary>
    public async Task<KeyAnswer> ReadAsync(int place)
    {
        if (_shared.Remove(place, out var shared))
        {
            var answer = (await shared.Request.Value)[shared.Position];
            if (answer.Error is not { } error || !MultiKeyGet.NeedsSmallerRequest(error.Code)) return answer;
        }

        return (await AskAsync([place]))[0];
    }

    private async Task<KeyAnswer[]> AskAsync(int[] places)
    {
        var start = Stopwatch.GetTimestamp();
        var first = keys[places[0]];
        try
        {
            var results = places.Length == 1 ? [await client.GetAsync(first, options, context.Interrupted)] : await GetAsync(places);
            var elapsedUs = (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds;
            var steps = await RequestTrace.AskAsync(client, TimesRequest.OfGet(results[0].Partition, first), start, context);
            return Array.ConvertAll(
                results, result => result.Error == KvError.None ? new(result, null, elapsedUs, steps) : KeyAnswer.Of(result.Failure));
        }
        catch (KvException failure)
        {
            return Array.ConvertAll(places, _ => KeyAnswer.Of(failure));
        }
    }

    private async Task<ReadResult[]> GetAsync(int[] places)
    {
        var get = new MultiGet(Array.ConvertAll(places, place => new GetKey(keys[place])), options.Consistency);
        var request = new OtherRequest(get.Type, get.Encode, isRepeatable: true);
        var results = await client.AskAsync(Target.AnyNode, request, GetReply.Decode, default, context.Interrupted);
        Require.AllAnswers(results.Length, places.Length, Outcome.None);
        return results;
    }
}
