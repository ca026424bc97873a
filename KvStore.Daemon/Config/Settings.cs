namespace KvStore.Daemon.Config;

/// <summary>Every key there is. packaging/kvd.conf shows the same list to the operator, and a test compares the two.</summary>
internal static class Settings
{
    /// <summary>Read when no --config is given; need not exist.</summary>
    public const string DefaultFile = "/etc/kvd/kvd.conf";

    /// <summary>Where the systemd unit takes KVD_ variables from.</summary>
    public const string EnvironmentFile = "/etc/default/kvd";

    /// <summary>Read if cluster.members is set, and neither cluster.secret_file nor a credential of systemd names another file.</summary>
    public const string DefaultSecretFile = "/etc/kvd/cluster.secret";

    public static readonly Setting NodeName = new("node", "name", HostName(), "name of this node, unique in the cluster", "--name");
    public static readonly Setting Zone = new("node", "zone", "", "failure zone, such as a rack; replicas are spread across zones", "--zone");
    public static readonly Setting DataDirectory = new("node", "data_dir", "/var/lib/kvd", "data directory, on a local disk", "--data-dir");
    public static readonly Setting Snapshots = new("node", "snapshots", "/var/lib/kvd-snapshots");

    /// <summary>The value of <see cref="Snapshots"/> for a host that is to have no backups.</summary>
    public const string NoSnapshots = "none";

    public static readonly Setting Members = new("cluster", "members", "");
    public static readonly Setting SecretFile = new("cluster", "secret_file", "");
    public static readonly Setting Partitions = new("cluster", "partitions", "");
    internal static readonly Setting PreferZone = new("cluster", "prefer_zone", "");

    public static readonly Setting Listen = new("network", "listen", "0.0.0.0:7400", "listen address for clients and peers", "--listen");
    public static readonly Setting Advertise = new(
        "network", "advertise", "", "address to advertise to peers and clients (default: the listen address, or this host's outbound address)", "--advertise");
    public static readonly Setting Http =
        new("network", "http", "127.0.0.1:7401", "HTTP listen address for the status page, /metrics, /livez, /readyz and /clusterz", "--http");
    public static readonly Setting HttpHosts = new("network", "http_hosts", "");
    public static readonly Setting MaxConnections = new("network", "max_connections", "20000");
    public static readonly Setting Insecure = new("network", "insecure", "false");

    public static readonly Setting Api = new("api", "listen", "", "listen address for the HTTP API and the key browser (default: off)", "--api");

    public static readonly Setting Etcd = new("etcd", "listen", "", "listen address for clients of etcd (default: off)", "--etcd");

    internal static readonly Setting EtcdHistory = new("etcd", "history_retention", "1h");

    public static readonly Setting TlsNames = new("tls", "names", "");
    public static readonly Setting TlsCertFile = new("tls", "cert_file", "");
    public static readonly Setting TlsKeyFile = new("tls", "key_file", "");
    internal static readonly Setting TlsClientCaFile = new("tls", "client_ca_file", "");
    public static readonly Setting TlsMinVersion = new("tls", "min_version", "1.2");

    public static readonly Setting MemTable = new("storage", "memtable", "64MiB");
    public static readonly Setting BlockCache = new("storage", "block_cache", "128MiB");
    public static readonly Setting WalRetention = new("storage", "wal_retention", "1GiB");
    public static readonly Setting WalSegment = new("storage", "wal_segment", "64MiB");
    public static readonly Setting ScrubInterval = new("storage", "scrub_interval", "7d");
    public static readonly Setting ScrubRate = new("storage", "scrub_rate", "16MiB");

    public static readonly Setting Heartbeat = new("replication", "heartbeat", "100ms");
    public static readonly Setting Timeout = new("replication", "timeout", "1s");
    public static readonly Setting MaxClockSkew = new("replication", "max_clock_skew", "10s");
    public static readonly Setting DeadNodeTimeout = new("replication", "dead_node_timeout", "5m");
    public static readonly Setting TombstoneDays = new("replication", "tombstone_days", "7");
    public static readonly Setting MoveRate = new("replication", "move_rate", "64MiB");

    public static readonly Setting UncommittedPerPartition = new("limits", "uncommitted_per_partition", "32MiB");
    public static readonly Setting Uncommitted = new("limits", "uncommitted", "128MiB");
    public static readonly Setting SlowRequest = new("limits", "slow_request", "100ms");

    internal static readonly Setting OtlpEndpoint = new("tracing", "otlp_endpoint", "");

    internal static readonly Setting AuditPrefixes = new("audit", "prefixes", "");

    /// <summary>In the order in which reports and the configuration file show them.</summary>
    public static readonly IReadOnlyList<Setting> All =
    [
        NodeName, Zone, DataDirectory, Snapshots,
        Members, SecretFile, Partitions, PreferZone,
        Listen, Advertise, Http, HttpHosts, MaxConnections, Insecure,
        Api,
        Etcd, EtcdHistory,
        TlsNames, TlsCertFile, TlsKeyFile, TlsClientCaFile, TlsMinVersion,
        MemTable, BlockCache, WalRetention, WalSegment, ScrubInterval, ScrubRate,
        Heartbeat, Timeout, MaxClockSkew, DeadNodeTimeout, TombstoneDays, MoveRate,
        UncommittedPerPartition, Uncommitted, SlowRequest,
        OtlpEndpoint,
        AuditPrefixes,
    ];

    private static string HostName()
    {
        var name = Environment.MachineName;
        var dot = name.IndexOf('.', StringComparison.Ordinal);
        return dot > 0 ? name[..dot] : name;
    }
}
