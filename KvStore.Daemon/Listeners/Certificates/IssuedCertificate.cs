using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Config;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Listeners.Certificates;

/// <summary>The certificate that a node issues to itself from the cluster's CA. It issues a new one when the CA or a name changes.</summary>
/// <param name="localNames">The names and addresses that are known without a resolver.</param>
/// <param name="resolvedNames">The names that the resolver knows. None if it fails.</param>
internal sealed class IssuedCertificate(KvdConfig config, Func<ClusterFile?> cluster, Func<string[]> localNames, Func<Task<string[]>> resolvedNames)
    : ICertificateSource
{
    private readonly Lock _issuing = new();
    private readonly byte[] _secretWithoutCluster = RandomNumberGenerator.GetBytes(ClusterFile.SecretBytes);
    private volatile string[] _hostNames = localNames();
    private string[] _resolved = [];
    private volatile Issued? _issued;

    public TimeSpan RefreshInterval => TimeSpan.FromSeconds(30);

    public SslStreamCertificateContext Current()
    {
        if (_issued is { } known && ReferenceEquals(known.Cluster, cluster()) && known.HostNames == _hostNames) return known.Context;
        lock (_issuing) return (_issued = Update(_issued, cluster(), _hostNames)).Context;
    }

    public async Task RefreshAsync()
    {
        Publish();
        if (_resolved.Length > 0) return;
        _resolved = await resolvedNames();
        Publish();
    }

    /// <summary>The name as a certificate holds it. Null for a wildcard address, and for a node name that is not a host name.</summary>
    private static string? Canonical(string name)
    {
        name = name.TrimEnd('.').ToLowerInvariant();
        if (ConfigValues.IsDnsName(name)) return name;
        if (!ConfigValues.IsAddress(name)) return null;
        var address = new IPAddress(IPAddress.Parse(name).GetAddressBytes());
        return address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any) ? null : address.ToString();
    }

    private void Publish()
    {
        string[] names = [.. localNames(), .. _resolved];
        if (!names.SequenceEqual(_hostNames)) _hostNames = names;
    }

    private Issued Update(Issued? last, ClusterFile? file, string[] hostNames)
    {
        // During a key rotation the old CA signs, because only that one is in every client's file.
        var secret = file?.Secrets[0] ?? _secretWithoutCluster;
        var names = NamesOf(file, hostNames);
        if (last is not null && last.Secret.Span.SequenceEqual(secret.Span) && last.Names.SequenceEqual(names))
            return last with { Cluster = file, HostNames = hostNames };
        using var authority = new CertificateAuthority(secret.Span);
        var context = SslStreamCertificateContext.Create(authority.Issue(config.NodeName, names), additionalCertificates: null, offline: true);
        return new Issued(file, hostNames, secret, names, context);
    }

    private string[] NamesOf(ClusterFile? file, string[] hostNames)
    {
        List<string> names =
            ["localhost", "127.0.0.1", "::1", config.NodeName, config.Listen.Host, config.Advertise?.Host ?? "", config.Api?.Host ?? "",
                config.Etcd?.Host ?? "", .. hostNames];
        foreach (var member in file?.Topology.Members ?? [])
        {
            names.Add(member.Name);
            if (HostPort.TryParse(member.Address, out var address)) names.Add(address.Host);
        }

        return [.. names.Select(Canonical).OfType<string>().Union(config.TlsNames, StringComparer.OrdinalIgnoreCase).Order(StringComparer.Ordinal)];
    }

    /// <summary>A certificate, and the inputs from which it was made.</summary>
    private sealed record Issued(ClusterFile? Cluster, string[] HostNames, ReadOnlyMemory<byte> Secret, string[] Names, SslStreamCertificateContext Context);
}
