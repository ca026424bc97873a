using System.ComponentModel;
using KvStore.Protocol.Links;

namespace KvStore.Protocol.Client;

/// <summary>Lists of node addresses: `host:port`, `[v6]:port` or the path of a local socket, separated by commas.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class EndpointText
{
    /// <summary>Splits a list; null, with the reason in <paramref name="error"/>, if one part is not an address or is listed twice.</summary>
    public static string[]? Parse(string text, out string error)
    {
        var endpoints = text.Split(',', StringSplitOptions.TrimEntries);
        error = "";
        foreach (var endpoint in endpoints)
        {
            if (endpoint.Contains(ConnectionString.Scheme, StringComparison.Ordinal))
                error = $"a {ConnectionString.Scheme} connection string must be the only endpoint, without quotes";
            // The message does not echo the text, because it may contain a secret.
            else if (endpoint.Contains('@') && !endpoint.StartsWith('/'))
                error = $"a host name cannot contain @, and a connection string begins with {ConnectionString.Scheme}";
            else if (endpoint.IndexOf("://", StringComparison.Ordinal) is var scheme and >= 0)
                error = $"'{endpoint}': write HOST:PORT, without {endpoint[..(scheme + 3)]}";
            else if (NodeAddress.IsPath(endpoint)) error = NodeAddress.FaultOfPath(endpoint);
            else if (!HostPort.TryParse(endpoint, out _)) error = $"'{endpoint}' is not HOST:PORT";
            if (error.Length == 0 && endpoints.Count(e => e == endpoint) > 1) error = $"'{endpoint}' is listed twice";
            if (error.Length > 0) return null;
        }

        return endpoints;
    }
}
