using KvStore.Protocol.Links;

namespace KvStore.Protocol.Client;

/// <summary>
/// The addresses, token and cluster key of a secured cluster: <c>kvd://NAME:SECRET@HOST[:PORT][,HOST[:PORT]...]/KEY</c>. `kvctl token create` prints it.
/// </summary>
/// <param name="Name">The name of the token, for display only.</param>
/// <param name="Endpoints">As in <see cref="KvClientOptions.Endpoints"/>.</param>
/// <param name="Credentials">As in <see cref="KvClientOptions.Credentials"/>.</param>
internal sealed record ConnectionString(string Name, IReadOnlyList<string> Endpoints, Credentials Credentials)
{
    public const string Scheme = "kvd://";

    /// <summary>The default port of a node.</summary>
    public const int UsualPort = 7400;

    /// <exception cref="FormatException">The text is no connection string. The message does not repeat it, because it may hold a secret.</exception>
    public static ConnectionString Parse(string text)
    {
        text = text.Trim();
        if (!text.StartsWith(Scheme, StringComparison.Ordinal)) throw Not($"it does not begin with {Scheme}");
        var rest = text[Scheme.Length..];
        var (at, slash) = (rest.IndexOf('@', StringComparison.Ordinal), rest.LastIndexOf('/'));
        if (at < 0 || slash < at) throw Not("a part is missing. It has a name, a secret, hosts and a key");
        if (!KeyPin.TryParse(rest[(slash + 1)..], out var key)) throw Not("the key at its end is truncated or malformed");
        var colon = rest.IndexOf(':', StringComparison.Ordinal);
        if (colon <= 0 || colon > at) throw Not("the name or the secret is missing");
        var endpoints = rest[(at + 1)..slash].Split(',', StringSplitOptions.TrimEntries).Select(EndpointOf).ToList();
        try
        {
            return new ConnectionString(rest[..colon], endpoints, new Credentials(key, Convert.FromHexString(rest.AsSpan(colon + 1, at - colon - 1))));
        }
        catch (FormatException)
        {
            throw Not("the secret is truncated or malformed");
        }
    }

    public override string ToString() => $"{Scheme}{Name}:...@{string.Join(',', Endpoints)}/{Credentials.Cluster}";

    /// <summary>Returns the connection string with its secret, which <see cref="ToString"/> hides.</summary>
    public string Reveal() => $"{Scheme}{Name}:{Convert.ToHexStringLower(Credentials.Secret.Span)}@{string.Join(',', Endpoints)}/{Credentials.Cluster}";

    private static string EndpointOf(string host)
    {
        if (HostPort.TryParse(host, out _)) return host;
        if (HostPort.TryParse($"{host}:{UsualPort}", out _)) return $"{host}:{UsualPort}";
        throw Not(EndpointText.FaultOfHost(host, "HOST or HOST:PORT"));
    }

    private static FormatException Not(string why) => new($"that is not a {Scheme} connection string: {why}");
}
