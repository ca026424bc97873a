namespace KvStore.Bench.Coordination;

/// <summary>The numbered clients of one target. They stay connected from one scenario to the next.</summary>
internal sealed class ClientGroup(Target target, CancellationToken cancellation) : IAsyncDisposable
{
    /// <summary>How many keys are put at a time.</summary>
    private const int AtOnce = 64;

    /// <summary>More handshakes or first copies at a time delay the pings and renewals of this process.</summary>
    private const int StartsAtOnce = 8;

    private ICoordinationClient?[] _clients = [];
    private int _prefixes;

    public Target Target => target;

    public CancellationToken Cancellation => cancellation;

    public int Count => _clients.Length;

    public ICoordinationClient this[int number] => _clients[number % Count]!;

    /// <summary>Runs an action for each number below <paramref name="count"/>, several at a time.</summary>
    public static Task ForEachAsync(int count, Func<int, Task> action, CancellationToken cancellation) =>
        LoadGenerator.FillAsync(count, AtOnce, (_, number) => new ValueTask(action(number)), cancellation);

    /// <summary>Connects further clients, or closes the surplus, whose connections would cost CPU time.</summary>
    public async Task ResizeAsync(int count)
    {
        foreach (ICoordinationClient surplus in _clients.Skip(count).OfType<ICoordinationClient>())
            await surplus.DisposeAsync();
        Array.Resize(ref _clients, count);
        await StartEachAsync(count, async at => _clients[at] ??= await target.ConnectAsync(at, cancellation));
    }

    /// <summary>Replaces a client by a new one.</summary>
    public async Task ReconnectAsync(int number)
    {
        ICoordinationClient old = this[number];
        _clients[number] = await target.ConnectAsync(number, cancellation);
        await old.DisposeAsync();
    }

    /// <summary>Returns a prefix that has no keys yet.</summary>
    public string NewPrefix(bool hasTag = false)
    {
        string name = $"{target.Name[0]}{++_prefixes}";
        return hasTag ? $"{{{name}}}/" : $"{name}/";
    }

    public Task FillAsync(int keys, Func<int, string> keyOf) =>
        ForEachAsync(keys, number => this[number].PutAsync(keyOf(number), Deliveries.PlainValue), cancellation);

    /// <summary>Returns when so many jobs are established.</summary>
    public Task StartAsync(Jobs jobs, int count, Func<int, Job, Task> run) =>
        StartEachAsync(count, number => jobs.StartAsync(job => run(number, job)));

    public Task StartEachAsync(int count, Func<int, Task> start) =>
        LoadGenerator.FillAsync(count, StartsAtOnce, (_, number) => new ValueTask(start(number)), cancellation);

    public async ValueTask DisposeAsync() => await ResizeAsync(0);
}
