using System.Net;
using KvStore.Daemon.Notation;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Config;

/// <summary>
/// The effective configuration of one node, checked. Sizes in bytes, times in milliseconds. What a key means and its default: <see cref="Settings"/>.
/// </summary>
internal sealed record KvdConfig
{
    /// <summary>A flush makes one table, and its filter has to fit into a block (80 MiB). At this size it fits even if all records are minimal.</summary>
    private const long MaxMemTableBytes = 2L << 30;

    private const long LongestIntervalMs = 365L * 24 * 3_600_000;

    /// <summary>Set by systemd, for RuntimeDirectory= in the unit.</summary>
    private const string RuntimeDirectoryVariable = "RUNTIME_DIRECTORY";

    public required string NodeName { get; init; }

    public required string Zone { get; init; }

    /// <summary>Absolute.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>Absolute. Need not exist. Null if this host is to have no backups.</summary>
    public required string? SnapshotDirectory { get; init; }

    /// <summary>The path of the socket for this host: where systemd lets the service have one, else in the data directory.</summary>
    public required string LocalSocket { get; init; }

    /// <summary>Null unless cluster.members is set.</summary>
    public StaticCluster? Cluster { get; init; }

    /// <summary>As it was written; <see cref="ListenOn"/> is the address behind it.</summary>
    public required HostPort Listen { get; init; }

    public required IPEndPoint ListenOn { get; init; }

    /// <summary>Where others reach this node. Null: it listens on all addresses, and finds out which of them others use.</summary>
    public required HostPort? Advertise { get; init; }

    /// <summary>Whether the operator has named it.</summary>
    public bool IsAdvertiseGiven { get; init; }

    public required HostPort Http { get; init; }

    public required IPEndPoint HttpOn { get; init; }

    /// <summary>Further names under which the HTTP port answers; "*" is every name.</summary>
    public IReadOnlyList<string> HttpHosts { get; init; } = [];

    public required int MaxConnections { get; init; }

    public required bool Insecure { get; init; }

    /// <summary>Whether this node may be in a cluster that has no authentication: only this host reaches the node, or the operator accepts it.</summary>
    public bool MayBeOpen => Insecure || IPAddress.IsLoopback(ListenOn.Address);

    /// <summary>As it was written; <see cref="ApiOn"/> is the address behind it. Null: the API listener is off.</summary>
    public HostPort? Api { get; init; }

    public IPEndPoint? ApiOn { get; init; }

    /// <summary>The rule of <see cref="MayBeOpen"/> for the API listener. True if the listener is off.</summary>
    public bool ApiMayBeOpen => Insecure || ApiOn is null || IPAddress.IsLoopback(ApiOn.Address);

    /// <summary>As it was written; <see cref="EtcdOn"/> is the address behind it. Null: the etcd listener is off.</summary>
    public HostPort? Etcd { get; init; }

    public IPEndPoint? EtcdOn { get; init; }

    /// <summary>The rule of <see cref="MayBeOpen"/> for the etcd listener. True if the listener is off.</summary>
    public bool EtcdMayBeOpen => Insecure || EtcdOn is null || IPAddress.IsLoopback(EtcdOn.Address);

    /// <summary>Further host names and IP addresses for the server certificate that the node issues to itself.</summary>
    public IReadOnlyList<string> TlsNames { get; init; } = [];

    /// <summary>Absolute. Null if the node issues its own certificate; <see cref="TlsKeyFile"/> is null exactly then.</summary>
    public string? TlsCertFile { get; init; }

    public string? TlsKeyFile { get; init; }

    /// <summary>Absolute. Null if the etcd listener takes no client certificates.</summary>
    internal string? TlsClientCaFile { get; init; }

    internal long EtcdHistoryMs { get; init; }

    /// <summary>Whether clients may use TLS 1.2. Nodes always use TLS 1.3 with each other.</summary>
    public bool AllowsTls12 { get; init; }

    public required long MemTableBytes { get; init; }

    public required long BlockCacheBytes { get; init; }

    public required long WalRetentionBytes { get; init; }

    public required int WalSegmentBytes { get; init; }

    public required long ScrubIntervalMs { get; init; }

    public required long ScrubRate { get; init; }

    public required int HeartbeatMs { get; init; }

    public required int TimeoutMs { get; init; }

    public required int MaxClockSkewMs { get; init; }

    public required long DeadNodeTimeoutMs { get; init; }

    public required int TombstoneDays { get; init; }

    public required long MoveRate { get; init; }

    public required int MaxPartitionUncommittedBytes { get; init; }

    public required long MaxUncommittedBytes { get; init; }

    public required long SlowRequestMs { get; init; }

    /// <summary>The URL to which the node sends traces. Null if it sends none.</summary>
    internal Uri? OtlpEndpoint { get; init; }

    internal AuditSetting Audit { get; init; } = AuditSetting.Off;

    /// <summary>Every setting's text and origin, in the order of <see cref="Settings.All"/>, as they were read.</summary>
    public required IReadOnlyList<ConfigValue> Values { get; init; }

    /// <summary>Lines that are meant as settings and have no effect.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>Reads and checks a configuration. Throws <see cref="ConfigException"/> for the first thing that is wrong.</summary>
    /// <exception cref="AddressException">A name to listen on has no address now.</exception>
    public static KvdConfig Load(ConfigSources sources)
    {
        var reader = ConfigReader.Read(sources);
        var (listen, http) = (ConfigValues.Address(reader[Settings.Listen]), ConfigValues.Address(reader[Settings.Http]));
        var listenOn = ListenAddress.Of(reader[Settings.Listen], listen, sources.Resolve);
        var (api, apiOn) = ReadListener(reader[Settings.Api], sources);
        var (etcd, etcdOn) = ReadListener(reader[Settings.Etcd], sources);
        var dataDirectory = ConfigPath.Of(reader[Settings.DataDirectory]);
        var config = new KvdConfig
        {
            NodeName = ConfigValues.Name(reader[Settings.NodeName], mayBeEmpty: false),
            Zone = ConfigValues.Name(reader[Settings.Zone], mayBeEmpty: true),
            DataDirectory = dataDirectory,
            LocalSocket = Path.Combine(sources.Environment.GetValueOrDefault(RuntimeDirectoryVariable, dataDirectory), "kvd.sock"),
            SnapshotDirectory = reader[Settings.Snapshots] is { Text: not Settings.NoSnapshots } snapshots
                ? ConfigPath.Of(snapshots) : null,
            Cluster = StaticCluster.Read(reader, sources, listen.Port),
            Listen = listen,
            ListenOn = listenOn,
            Advertise = ReadAdvertise(reader[Settings.Advertise], listen, listenOn),
            IsAdvertiseGiven = reader[Settings.Advertise].Text.Length > 0,
            Http = http,
            HttpOn = ListenAddress.Of(reader[Settings.Http], http, sources.Resolve),
            HttpHosts = ConfigValues.HostNames(reader[Settings.HttpHosts]),
            MaxConnections = ConfigValues.Count(reader[Settings.MaxConnections], 16, 1_000_000),
            Insecure = ConfigValues.Switch(reader[Settings.Insecure]),
            Api = api,
            ApiOn = apiOn,
            Etcd = etcd,
            EtcdOn = etcdOn,
            TlsNames = ConfigValues.CertificateNames(reader[Settings.TlsNames]),
            TlsCertFile = ConfigPath.OptionalFile(reader[Settings.TlsCertFile]),
            TlsKeyFile = ConfigPath.OptionalFile(reader[Settings.TlsKeyFile]),
            TlsClientCaFile = ConfigPath.OptionalFile(reader[Settings.TlsClientCaFile]),
            EtcdHistoryMs = ConfigValues.Milliseconds(reader[Settings.EtcdHistory], 10_000, LongestIntervalMs),
            AllowsTls12 = ConfigValues.OneOf(reader[Settings.TlsMinVersion], "1.2", "1.3") == "1.2",
            MemTableBytes = ConfigValues.Bytes(reader[Settings.MemTable], 1 << 20, MaxMemTableBytes),
            BlockCacheBytes = ConfigValues.Bytes(reader[Settings.BlockCache], 1 << 20, 1L << 40),
            WalRetentionBytes = ConfigValues.Bytes(reader[Settings.WalRetention], 1 << 20, 1L << 44),
            WalSegmentBytes = (int)ConfigValues.Bytes(reader[Settings.WalSegment], 1 << 20, 1 << 30),
            ScrubIntervalMs = ConfigValues.Milliseconds(reader[Settings.ScrubInterval], 1_000, LongestIntervalMs),
            ScrubRate = ConfigValues.Bytes(reader[Settings.ScrubRate], 1 << 20, 1L << 40),
            HeartbeatMs = ConfigValues.Milliseconds(reader[Settings.Heartbeat], 10, 60_000),
            TimeoutMs = ConfigValues.Milliseconds(reader[Settings.Timeout], 30, 600_000),
            MaxClockSkewMs = ConfigValues.Milliseconds(reader[Settings.MaxClockSkew], 1, 3_600_000),
            DeadNodeTimeoutMs = ConfigValues.Milliseconds(reader[Settings.DeadNodeTimeout], 0, LongestIntervalMs),
            TombstoneDays = ConfigValues.Count(reader[Settings.TombstoneDays], 1, 3_650),
            MoveRate = ConfigValues.Bytes(reader[Settings.MoveRate], 1 << 20, 1L << 40),
            MaxPartitionUncommittedBytes = (int)ConfigValues.Bytes(reader[Settings.UncommittedPerPartition], 1 << 20, 1 << 30),
            MaxUncommittedBytes = ConfigValues.Bytes(reader[Settings.Uncommitted], 1 << 20, 1L << 40),
            SlowRequestMs = ConfigValues.Milliseconds(reader[Settings.SlowRequest], 0, LongestIntervalMs),
            OtlpEndpoint = ReadCollector(reader[Settings.OtlpEndpoint]),
            Audit = AuditSetting.Of(reader[Settings.AuditPrefixes]),
            Values = reader.Values,
            Warnings = reader.Warnings,
        };
        CheckTogether(config, reader);
        return config;
    }

    private static (HostPort?, IPEndPoint?) ReadListener(ConfigValue value, ConfigSources sources)
    {
        if (value.Text.Length == 0) return default;
        var written = ConfigValues.Address(value);
        return (written, ListenAddress.Of(value, written, sources.Resolve));
    }

    /// <summary>A URL without a path gets OTLP's path for traces.</summary>
    private static Uri? ReadCollector(ConfigValue value) =>
        value.Text.Length == 0 ? null
        : Uri.TryCreate(value.Text, UriKind.Absolute, out var url) && url is { Scheme: "http" or "https", UserInfo: "" }
            ? url.AbsolutePath == "/" ? new Uri(url, "/v1/traces") : url
            : throw ConfigValues.Refuse(value, "the URL of a collector that takes OTLP over HTTP, such as http://127.0.0.1:4318, without a user name");

    private static HostPort? ReadAdvertise(ConfigValue value, HostPort listen, IPEndPoint listenOn)
    {
        if (value.Text.Length == 0) return IsAny(listenOn.Address) ? null : listen;
        var written = ConfigValues.Address(value);
        return IPAddress.TryParse(written.Host, out var address) && IsAny(address)
            ? throw ConfigValues.Refuse(value, "an address at which other nodes and clients reach this one")
            : written;
    }

    /// <summary>Checks the constraints between settings.</summary>
    private static void CheckTogether(KvdConfig config, ConfigReader reader)
    {
        (Setting Setting, HostPort? Written, IPEndPoint? On)[] listeners =
        [
            (Settings.Listen, config.Listen, config.ListenOn), (Settings.Http, config.Http, config.HttpOn), (Settings.Api, config.Api, config.ApiOn),
            (Settings.Etcd, config.Etcd, config.EtcdOn),
        ];
        for (var i = 0; i < listeners.Length; i++)
        {
            foreach (var (setting, written, _) in listeners[..i].Where(earlier => earlier.On is not null && Overlap(listeners[i].On, earlier.On)))
                throw ConfigValues.Refuse(reader[listeners[i].Setting], $"another address than {setting.Key} ({written})");
        }

        if (config is { TlsCertFile: not null, TlsKeyFile: null })
            throw ConfigValues.Refuse(reader[Settings.TlsCertFile], "set together with tls.key_file. Both may name the same file");
        if (config is { TlsCertFile: null, TlsKeyFile: not null })
            throw ConfigValues.Refuse(reader[Settings.TlsKeyFile], "set together with tls.cert_file. Both may name the same file");

        // Two heartbeats may be lost before the third saves a living node from being dropped.
        if (config.TimeoutMs < 3 * config.HeartbeatMs)
        {
            throw ConfigValues.Refuse(reader[Settings.Timeout], $"at least three times replication.heartbeat ({DurationText.Format(config.HeartbeatMs)})");
        }

        if (config.WalRetentionBytes < 2L * config.WalSegmentBytes)
        {
            throw ConfigValues.Refuse(reader[Settings.WalRetention], $"at least twice storage.wal_segment ({SizeText.Format(config.WalSegmentBytes)})");
        }

        const int batchAlignment = 4096;
        if (config.WalSegmentBytes % batchAlignment != 0) throw ConfigValues.Refuse(reader[Settings.WalSegment], "a multiple of 4KiB");
        if (config.MaxUncommittedBytes < config.MaxPartitionUncommittedBytes)
        {
            throw ConfigValues.Refuse(
                reader[Settings.Uncommitted], $"at least limits.uncommitted_per_partition ({SizeText.Format(config.MaxPartitionUncommittedBytes)})");
        }
    }

    private static bool Overlap(IPEndPoint? one, IPEndPoint other) =>
        one?.Port == other.Port && (one.Equals(other) || IsAny(one.Address) || IsAny(other.Address));

    private static bool IsAny(IPAddress address) => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);
}
