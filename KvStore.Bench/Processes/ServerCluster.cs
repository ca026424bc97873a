using System.Globalization;
using KvStore.Bench.Load;

namespace KvStore.Bench.Processes;

/// <summary>
/// The servers of one store on loopback, with a data directory of their own. Stopping and
/// starting again continues with the same data; disposing kills the servers and removes it.
/// A store may add further servers later.
/// </summary>
internal abstract class ServerCluster : IAsyncDisposable
{
    /// <summary>The usual number of servers.</summary>
    public const int Servers = 3;

    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    private readonly SortedDictionary<int, ServerProcess> _processes = [];

    /// <param name="name">Name of the store.</param>
    /// <param name="dataParent">Where the data directory is made: on the disk that is to be measured.</param>
    /// <param name="firstPort">First of the ports on 127.0.0.1 that the cluster may use: ten, or two for each server if that is more.</param>
    protected ServerCluster(string name, string dataParent, int firstPort)
    {
        Name = name;
        FirstPort = firstPort;
        Data = new DataDirectory(dataParent, name);
    }

    public string Name { get; }

    /// <summary>Where the servers run instead of on loopback. It must be set before the first start.</summary>
    public IServerHosts? Hosts { get; set; }

    /// <summary>One line: what an acknowledgement of a write means with these settings.</summary>
    public abstract string Settings { get; }

    /// <summary>The number of servers at the start.</summary>
    public virtual int Size => Servers;

    /// <summary>The write that the store's users would load data with.</summary>
    public abstract LoadOperation FillOperation { get; }

    public IEnumerable<ServerProcess> Processes => _processes.Values;

    /// <summary>CPU time of all its servers since their start, in seconds.</summary>
    public double CpuSeconds => Processes.Sum(static process => process.CpuSeconds);

    /// <summary>How often the threads of all its servers were scheduled.</summary>
    public long Switches => Processes.Sum(static process => process.Switches);

    /// <summary>Resident memory of all its servers, in bytes.</summary>
    public long ResidentBytes => Processes.Sum(static process => process.ResidentBytes);

    protected DataDirectory Data { get; }

    protected int FirstPort { get; }

    /// <summary>
    /// Starts every server that does not run and returns when all answer. Throws
    /// <see cref="ServerStartException"/> if one ends or the timeout expires.
    /// </summary>
    public virtual async Task StartAsync(CancellationToken cancellation)
    {
        for (int server = 0; server < Size; server++)
            Add(server);
        await WaitUntilAsync(IsReadyAsync, cancellation);
    }

    /// <summary>Ends all servers, at the same time: SIGTERM, or kill -9 if not <paramref name="cleanly"/>.</summary>
    public async Task StopAsync(bool cleanly)
    {
        await Task.WhenAll(Processes.Select(process => cleanly ? process.TerminateAsync(TimeSpan.FromSeconds(30)) : process.KillAsync()));
        foreach (ServerProcess process in Processes)
            await process.DisposeAsync();
        _processes.Clear();
    }

    /// <summary>kill -9 of one server; <see cref="StartAsync"/> brings it back, unless it was added later.</summary>
    public async Task KillAsync(int server)
    {
        if (_processes.Remove(server, out ServerProcess? process))
            await process.DisposeAsync();
    }

    /// <summary>Waits until the servers have nothing left to do: less than a tenth of a core for a second.</summary>
    public async Task RestAsync(CancellationToken cancellation)
    {
        for (double before = double.NegativeInfinity, now; (now = CpuSeconds) - before > 0.1; before = now)
            await Task.Delay(TimeSpan.FromSeconds(1), cancellation);
    }

    /// <summary>The same after a bulk load, whose last merge kvd begins up to 3 s later.</summary>
    public async Task RestAfterLoadAsync(CancellationToken cancellation)
    {
        for (int second = 0; second < 4; second++)
            await RestAsync(cancellation);
    }

    /// <summary>The syncs of all servers' logs since their start. NaN if the store does not count them.</summary>
    public virtual Task<double> CountSyncsAsync(CancellationToken cancellation) => Task.FromResult(double.NaN);

    /// <summary>The load generator's view of the running servers.</summary>
    public abstract ILoadTarget CreateTarget(ConnectionDesign design);

    /// <summary>Program and arguments of the store's own tool that reads one key.</summary>
    public abstract (string Program, string[] Arguments) CommandLineGet(string key);

    public async ValueTask DisposeAsync()
    {
        await StopAsync(cleanly: false);
        Data.Dispose();
    }

    protected bool IsRunning(int server) => _processes.ContainsKey(server);

    /// <summary>Starts a server unless it runs.</summary>
    protected ServerProcess Add(int server)
    {
        if (!_processes.TryGetValue(server, out ServerProcess? process))
            _processes.Add(server, process = Launch(server));
        return process;
    }

    protected abstract ServerProcess Launch(int server);

    /// <summary>True once every server answers and knows its peers; throws nothing for 'not yet'.</summary>
    protected abstract Task<bool> IsReadyAsync(CancellationToken cancellation);

    protected string HostOf(int server) => Hosts?.AddressOf(server) ?? "127.0.0.1";

    /// <summary>`host:port` of the cluster's port number <paramref name="offset"/> at a server.</summary>
    protected string Address(int server, int offset) =>
        string.Create(CultureInfo.InvariantCulture, $"{HostOf(server)}:{FirstPort + offset}");

    protected abstract string NameOf(int server);

    protected string DirectoryOf(int server) => Path.Combine(Hosts?.DirectoryOf(server) ?? Data.Path, NameOf(server));

    /// <summary>Starts a server's command on its host.</summary>
    protected ServerProcess Start(int server, string[] command)
    {
        string[] words = [.. Hosts?.CommandPrefix(server) ?? [], .. command];
        return ServerProcess.Start(NameOf(server), words[0], words[1..], Data.Sub(NameOf(server) + ".log"));
    }

    /// <exception cref="ServerStartException">A process has ended, or the wait took too long.</exception>
    protected async Task WaitUntilAsync(Func<CancellationToken, Task<bool>> isReady, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(StartTimeout);
        while (!await isReady(cancellation))
        {
            if (Processes.FirstOrDefault(static process => process.HasExited) is { } dead)
                throw new ServerStartException($"{dead.Name} ended while starting:\n{dead.LogTail()}");
            if (timeout.IsCancellationRequested)
                throw new ServerStartException($"{Name} was not ready within {StartTimeout.TotalSeconds} s:\n{Processes.First().LogTail()}");
            await Task.Delay(10, cancellation);
        }
    }
}
