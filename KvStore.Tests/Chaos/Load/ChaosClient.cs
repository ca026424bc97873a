using System.Collections.Concurrent;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Chaos.Load;

/// <summary>How a client paces its requests.</summary>
internal enum Temper
{
    Patient,
    Hasty,
    Steady,
}

/// <summary>
/// A client that sends a request through <see cref="KvClient"/>, waits for the answer, pauses and repeats. A hasty client does not wait, and has a short
/// timeout, so that it has fresh requests in flight while leadership changes. A steady client waits as long as the cluster may need, so none of its requests
/// may fail without a fault. Its choices follow from its random stream.
/// </summary>
internal sealed class ChaosClient(int number, Temper temper, KvClient client, KeySpace keys, ChaosHistory history, ChaosJournal journal, Prng random)
{
    private const int MaxUnderWay = 50;
    private const int AmpleMs = 30_000;
    private static readonly Operation[] Operations = Enum.GetValues<Operation>();
    private readonly ConcurrentDictionary<string, WireRevision> _known = [];
    private int _asked;

    private bool IsHasty => temper == Temper.Hasty;

    /// <summary>Runs until <paramref name="stop"/>; requests that are in flight then are awaited.</summary>
    /// <param name="thinkMs">Between an answer and the next request.</param>
    public async Task RunAsync(int thinkMs, CancellationToken stop)
    {
        using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(thinkMs));
        var underWay = new List<Task>();
        try
        {
            while (await pause.WaitForNextTickAsync(stop))
            {
                if (!IsHasty)
                {
                    await AskAsync();
                    continue;
                }

                underWay.RemoveAll(asked => asked.IsCompletedSuccessfully);
                if (underWay.Count < MaxUnderWay) underWay.Add(AskAsync());
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            await Task.WhenAll(underWay);
        }
        catch (Exception failure) when (failure is not KvException)
        {
            journal.Problem("clients", $"client {number}: {failure}");
        }
    }

    private Task AskAsync()
    {
        // Linearizable operations are the most frequent.
        var operation = random.Next(10) switch
        {
            < 2 => Operation.StrongPut,
            < 5 => Operation.QuorumGet,

            // A scan meets every partition, and what it reads counts for each key.
            _ when IsHasty => random.Next(4) switch { 0 => Operation.QuorumGet, 1 => Operation.LocalGet, _ => Operation.FastPut },
            _ => Operations[random.Next(Operations.Length)],
        };
        var timeout = TimeSpan.FromMilliseconds(temper == Temper.Steady ? AmpleMs : IsHasty ? random.Next(50, 500) : random.Chance(1, 10)
            ? random.Next(5, 200)
            : random.Next(500, 5_000));
        var key = keys.Draw(operation, random);
        return operation switch
        {
            Operation.QuorumGet or Operation.LocalGet or Operation.LocalGetAtLeast => GetAsync(operation, key, timeout),
            Operation.QuorumScan or Operation.LocalScan => ScanAsync(operation, keys.DrawPrefix(random), timeout),
            Operation.QuorumGetOfMany or Operation.LocalGetOfMany => GetManyAsync(operation, key, timeout),
            Operation.BatchPut or Operation.FastBatchPut => BatchAsync(operation, key, timeout),
            _ => WriteAsync(operation, key, timeout),
        };
    }

    /// <summary>What shares a partition takes effect as a whole or not at all, for which some batches demand that their last key be absent.</summary>
    private async Task BatchAsync(Operation operation, string key, TimeSpan timeout)
    {
        var mode = operation == Operation.FastBatchPut ? WriteMode.Fast : WriteMode.Strong;
        var names = Enumerable.Range(0, 4).Select(_ => keys.Draw(operation, random)).Prepend(key).Distinct().ToList();
        var last = mode == WriteMode.Strong && random.Chance(1, 3) ? WriteCondition.IfAbsent : WriteCondition.None;
        var invokedNs = journal.NowNs;
        var writes = names.Select((name, i) => new ObservedWrite
        {
            Client = number,
            Key = name,
            Partition = history.PartitionOf(name),
            Value = $"c{number}.{++_asked}",
            Mode = mode,
            Condition = i == names.Count - 1 ? last : WriteCondition.None,
            Batch = $"{number} {invokedNs}",
            Outcome = Outcome.Unknown,
            InvokedNs = invokedNs,
        }).ToList();
        var operations = writes.Select(w => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes(w.Key), Valued(w.Value!), Condition: w.Condition))
            .ToArray();
        try
        {
            var results = await client.BatchAsync(operations, new WriteOptions(mode, Timeout: timeout), perPartition: true);
            foreach (var (write, result) in writes.Zip(results)) Add(ChaosHistory.Ended(write, result, journal.NowNs));
        }
        catch (KvException failure)
        {
            foreach (var write in writes) Add(ChaosHistory.Ended(write, failure, journal.NowNs));
        }
    }

    /// <summary>A hasty client sends so often that padded values would saturate slow links.</summary>
    private byte[] Valued(string value) => IsHasty ? TaggedValue.Of(value, []) : keys.Padded(value, random);

    private void Add(ObservedWrite write)
    {
        Learn(write.Key, write.Revision);
        history.Add(write);
        if (temper == Temper.Steady && write.Error is not (KvError.None or KvError.ConditionFailed))
            history.Add(new FailedRequest($"{write.Error.Name()}: {write}", write.InvokedNs, write.CompletedNs));
    }

    private void AddReadError(string read, long invokedNs, KvError error, Outcome outcome, string message)
    {
        history.AddReadError($"client {number} {read}", error, outcome);
        if (temper == Temper.Steady) history.Add(new FailedRequest($"client {number} {read}: {error.Name()} {message}", invokedNs, journal.NowNs));
    }

    private async Task WriteAsync(Operation operation, string key, TimeSpan timeout)
    {
        var known = _known.GetValueOrDefault(key);
        var isDelete = operation is Operation.StrongDelete or Operation.FastDelete or Operation.DeleteIfRevision;
        var write = new ObservedWrite
        {
            Client = number,
            Key = key,
            Partition = history.PartitionOf(key),
            Value = isDelete ? null : $"c{number}.{++_asked}",
            Mode = operation is Operation.FastPut or Operation.FastDelete ? WriteMode.Fast : WriteMode.Strong,
            Condition = operation switch
            {
                Operation.PutIfAbsent => WriteCondition.IfAbsent,
                Operation.PutIfRevision or Operation.DeleteIfRevision when !known.IsNone => WriteCondition.IfRevision(known),
                _ => WriteCondition.None,
            },
            TtlMs = operation == Operation.PutForAWhile ? (ulong)random.Next(100, 20_000) : 0,
            Outcome = Outcome.Unknown,
            InvokedNs = journal.NowNs,
        };
        var options = new WriteOptions(write.Mode, write.TtlMs, write.Condition, Timeout: timeout);
        var name = Encoding.UTF8.GetBytes(key);
        try
        {
            var result = write.Value is { } value
                ? await client.PutAsync(name, Valued(value), options)
                : await client.DeleteAsync(name, options);
            write = ChaosHistory.Ended(write, result, journal.NowNs);
        }
        catch (KvException failure)
        {
            write = ChaosHistory.Ended(write, failure, journal.NowNs);
        }

        Add(write);
    }

    private async Task GetAsync(Operation operation, string key, TimeSpan timeout)
    {
        var least = operation == Operation.LocalGetAtLeast ? _known.GetValueOrDefault(key) : WireRevision.None;
        var consistency = operation == Operation.QuorumGet ? ReadConsistency.Quorum : DefaultOrLocal();
        var invokedNs = journal.NowNs;
        try
        {
            var result = await client.GetAsync(Encoding.UTF8.GetBytes(key), new ReadOptions(consistency, least, timeout));
            Learn(key, result.Revision);
            history.Add(history.Answered(number, key, consistency, result, invokedNs, journal.NowNs) with { AtLeast = least });
        }
        catch (KvException failure)
        {
            AddReadError($"get {key}", invokedNs, failure.Code, failure.Outcome, failure.Message);
        }
    }

    private async Task GetManyAsync(Operation operation, string key, TimeSpan timeout)
    {
        var consistency = operation == Operation.QuorumGetOfMany ? ReadConsistency.Quorum : DefaultOrLocal();
        var names = Enumerable.Range(0, 4).Select(_ => keys.Draw(operation, random)).Prepend(key).ToList();
        var invokedNs = journal.NowNs;
        var results = await client.GetManyAsync([.. names.Select(name => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(name))],
            new ReadOptions(consistency, Timeout: timeout));
        foreach (var (name, result) in names.Zip(results))
        {
            if (result.Error == KvError.None) history.Add(history.Answered(number, name, consistency, result, invokedNs, journal.NowNs));
            else AddReadError($"get {name}", invokedNs, result.Error, Outcome.None, "among others");
        }
    }

    /// <summary>A page is a read of every key that it covers, those that are not in it included.</summary>
    private async Task ScanAsync(Operation operation, string prefix, TimeSpan timeout)
    {
        var consistency = operation == Operation.QuorumScan ? ReadConsistency.Quorum : DefaultOrLocal();
        var request = new ScanRequest { Consistency = consistency, Prefix = Encoding.UTF8.GetBytes(prefix), LimitBytes = 4 << 20 };
        var invokedNs = journal.NowNs;
        try
        {
            var page = await client.ScanPageAsync(request, timeout);
            var found = page.Records.ToDictionary(r => Encoding.UTF8.GetString(r.Key.Span));
            var last = page.More && page.Records.Count > 0 ? Encoding.UTF8.GetString(page.Records[^1].Key.Span) : null;
            for (var i = 0; i < KeySpace.KeysPerClass; i++)
            {
                var key = $"{prefix}{i}";
                if (last is not null && string.CompareOrdinal(key, last) > 0) continue;
                var isThere = found.TryGetValue(key, out var record);
                history.Add(new ObservedRead
                {
                    Client = number,
                    Key = key,
                    Partition = history.PartitionOf(key),
                    Consistency = consistency,
                    Achieved = page.Achieved,
                    InvokedNs = invokedNs,
                    CompletedNs = journal.NowNs,
                    Value = isThere ? TaggedValue.WordOf(record.Value.Span) : null,
                    Revision = isThere ? record.Revision : WireRevision.None,
                    StalenessMs = page.StalenessMs,
                    IsScan = true,
                });
            }
        }
        catch (KvException failure)
        {
            AddReadError($"scan {prefix}", invokedNs, failure.Code, failure.Outcome, failure.Message);
        }
    }

    private ReadConsistency DefaultOrLocal() => random.Chance(2, 3) ? ReadConsistency.Default : ReadConsistency.Local;

    private void Learn(string key, WireRevision revision)
    {
        if (!revision.IsNone) _known[key] = revision;
    }
}
