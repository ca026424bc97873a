using System.Globalization;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Nodes;

namespace KvStore.Tests.Chaos.Coordination;

/// <summary>A key to which several clients add 1. Thread-safe.</summary>
internal sealed class Counter(int number, ChaosJournal journal)
{
    private static readonly TimeSpan s_readTimeout = TimeSpan.FromSeconds(20);

    private readonly byte[] _key = Encoding.UTF8.GetBytes($"{CoordinationLoad.Prefix}counter{number}");
    private readonly Lock _gate = new();
    private readonly HashSet<long> _sums = [];
    private long _highestSum;

    public int Acknowledged { get; private set; }

    public int Unknown { get; private set; }

    public async Task AddAsync(KvClient client, TimeSpan timeout)
    {
        var before = Volatile.Read(ref _highestSum);
        try
        {
            var sum = await client.AddAsync(_key, 1, WriteOptions.Strong with { Timeout = timeout });
            lock (_gate)
            {
                Acknowledged++;
                if (!_sums.Add(sum)) journal.Problem("sums", $"counter {number} returned the sum {sum} twice");
                else if (sum <= before) journal.Problem("sums", $"counter {number} returned {sum} to an add that began after it had returned {before}");
                _highestSum = Math.Max(_highestSum, sum);
            }
        }
        catch (KvException failure) when (failure.Outcome == Outcome.Unknown)
        {
            lock (_gate) Unknown++;
        }
    }

    /// <summary>Compares the stored sum with the adds, after all have ended.</summary>
    public async Task CheckAsync(KvClient client)
    {
        try
        {
            var read = await client.GetAsync(_key, new ReadOptions(ReadConsistency.Quorum, Timeout: s_readTimeout));
            var sum = read.Found ? long.Parse(read.Value.Span, CultureInfo.InvariantCulture) : 0;
            if (sum < Acknowledged || sum > Acknowledged + Unknown || sum < _highestSum)
                journal.Problem("sums", $"counter {number} is {sum} after {Acknowledged} acknowledged and {Unknown} unknown adds; one returned {_highestSum}");
        }
        catch (KvException failure)
        {
            journal.Problem("sums", $"counter {number} cannot be read: {failure.Message}");
        }
    }
}
