using System.Buffers.Text;
using System.Text;
using KvStore.Bench.Load;

namespace KvStore.Bench.Coordination;

/// <summary>Gets a new value, or a page that contains it. It must not block.</summary>
internal delegate void ChangeHandler(ReadOnlySpan<byte> data);

/// <summary>Times numbered changes until the last watcher has them. A value has its number behind a mark.</summary>
internal sealed class Deliveries(int changes, int watchers)
{
    private const int ValueBytes = 100;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly int[] _arrivals = new int[changes];

    private readonly TaskCompletionSource<double>[] _lastMs =
    [
        .. Enumerable.Range(0, changes)
            .Select(static _ => new TaskCompletionSource<double>(TaskCreationOptions.RunContinuationsAsynchronously)),
    ];

    public static byte[] PlainValue { get; } = ValueOf("");

    /// <summary>The handler of a watcher that is not timed.</summary>
    public static ChangeHandler Ignore { get; } = static _ => { };

    /// <summary>Returns the handler of one watcher. A whole page repeats earlier changes, which count once.</summary>
    public ChangeHandler NewWatcher()
    {
        var seen = new bool[_arrivals.Length];
        return data =>
        {
            while (data.IndexOf((byte)'@') is >= 0 and int mark)
            {
                data = data[(mark + 1)..];
                if (!Utf8Parser.TryParse(data, out int change, out _) || seen[change])
                    continue;
                seen[change] = true;
                if (Interlocked.Increment(ref _arrivals[change]) == watchers)
                    _lastMs[change].SetResult(Monotonic.NowMs);
            }
        };
    }

    /// <summary>Writes the value of a change, and returns the milliseconds until the last watcher has it.</summary>
    public async Task<double> TimeAsync(int change, Func<byte[], Task> write, CancellationToken cancellation)
    {
        double sentMs = Monotonic.NowMs;
        await write(ValueOf($"@{change}"));
        try
        {
            return await _lastMs[change].Task.WaitAsync(Patience, cancellation) - sentMs;
        }
        catch (TimeoutException error)
        {
            throw new LoadFailedException($"only {_arrivals[change]} of {watchers} watchers have seen a change", error);
        }
    }

    private static byte[] ValueOf(string start) => Encoding.ASCII.GetBytes(start.PadRight(ValueBytes, 'v'));
}
