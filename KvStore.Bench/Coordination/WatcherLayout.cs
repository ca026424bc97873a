namespace KvStore.Bench.Coordination;

/// <summary>How watchers are spread over clients. A client of etcd has one connection. A client of kvd has one to each node.</summary>
internal readonly record struct WatcherLayout(int Watchers, int Clients)
{
    public static WatcherLayout ClientEach(int watchers) => new(watchers, watchers);

    public static WatcherLayout OneClient(int watchers) => new(watchers, 1);

    public override string ToString() => Watchers == 1 ? "1 watcher"
        : Clients == 1 ? FormattableString.Invariant($"{Watchers:N0} watchers, one client")
        : Clients == Watchers ? FormattableString.Invariant($"{Watchers:N0} watchers, a client each")
        : FormattableString.Invariant($"{Watchers:N0} watchers, {Clients:N0} clients");
}
