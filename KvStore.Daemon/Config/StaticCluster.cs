using System.Numerics;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Config;

/// <summary>The section [cluster]: the cluster that an empty node bootstraps or joins without an operator.</summary>
/// <param name="Members">The addresses of the first members, as "host:port" in lower case. They are sorted, so all nodes agree on the first.</param>
/// <param name="SecretPath">Absolute. Only an empty node reads the file.</param>
/// <param name="Partitions">0 for the default.</param>
internal sealed record StaticCluster(IReadOnlyList<string> Members, string SecretPath, int Partitions)
{
    /// <summary>Set by systemd, for LoadCredential= in the unit.</summary>
    private const string CredentialsVariable = "CREDENTIALS_DIRECTORY";

    /// <summary>The zones that lead in a new cluster, the best one first.</summary>
    internal IReadOnlyList<string> PreferredZones { get; init; } = [];

    /// <summary>Returns null if no members are set.</summary>
    /// <param name="port">The port of all members, if the list names none.</param>
    /// <exception cref="ConfigException">A value is wrong, or lacks another one.</exception>
    internal static StaticCluster? Read(ConfigReader reader, ConfigSources sources, int port)
    {
        var (members, secret, partitions) = (reader[Settings.Members], reader[Settings.SecretFile], reader[Settings.Partitions]);
        var preferred = reader[Settings.PreferZone];
        if (members.Text.Length == 0)
        {
            return Array.Find([secret, partitions, preferred], value => value.Text.Length > 0) is { } alone
                ? throw ConfigValues.Refuse(alone, "set together with cluster.members")
                : null;
        }

        var path = ConfigPath.OptionalFile(secret) ?? CredentialOf(sources) ?? Settings.DefaultSecretFile;
        return new StaticCluster(AddressesOf(members, port), path, PartitionsOf(partitions)) { PreferredZones = ConfigValues.Zones(preferred) };
    }

    private static string? CredentialOf(ConfigSources sources) =>
        sources.Environment.TryGetValue(CredentialsVariable, out var directory) && Path.Combine(directory, SecretFile.CredentialName) is var path
        && File.Exists(path) ? path : null;

    /// <exception cref="ConfigException">The value is no list of members.</exception>
    internal static string[] AddressesOf(ConfigValue value, int port)
    {
        var addresses = new SortedSet<string>(StringComparer.Ordinal);
        var words = ConfigValues.ListOf(value);

        // If the list names ports, the nodes may listen on different ones. Each would then read another list.
        if (Array.Exists(words, word => HostPort.TryParse(word, out _))) port = ConnectionString.UsualPort;
        foreach (var word in words)
        {
            if (!ListenAddress.TryParse(word.ToLowerInvariant(), port, out var address) || !IsReachable(address.Host))
                throw ConfigValues.Refuse(value, $"HOST or HOST:PORT of each node, separated by commas, and '{ConfigText.Excerpt(word)}' is neither");
            if (!addresses.Add($"{address}")) throw ConfigValues.Refuse(value, $"a list of different nodes, and it has {address} twice");
        }

        return addresses.Count is >= Limits.MinNodes and <= Limits.MaxNodes
            ? [.. addresses]
            : throw ConfigValues.Refuse(value, $"a list of {Limits.MinNodes} to {Limits.MaxNodes} nodes, because every partition has three replicas");
    }

    private static bool IsReachable(string host) => host is not ("0.0.0.0" or "::")
        && (ConfigValues.IsAddress(host) || ConfigValues.IsDnsName(host.EndsWith('.') ? host[..^1] : host));

    private static int PartitionsOf(ConfigValue value)
    {
        if (value.Text.Length == 0) return 0;
        var count = ConfigValues.Count(value, Limits.MinPartitions, Limits.MaxPartitions);
        return BitOperations.IsPow2(count) ? count : throw ConfigValues.Refuse(value, "a power of two, such as 64");
    }
}
