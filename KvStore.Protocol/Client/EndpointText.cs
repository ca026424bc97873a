using System.Text.RegularExpressions;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>Lists of node addresses: `host:port`, `[v6]:port` or the path of a local socket, separated by commas.</summary>
internal static partial class EndpointText
{
    /// <summary>Splits a list; null, with the reason in <paramref name="error"/>, if one part is not an address or is listed twice.</summary>
    public static string[]? Parse(string text, out string error)
    {
        var endpoints = text.Split(',', StringSplitOptions.TrimEntries);
        error = "";
        foreach (var endpoint in endpoints)
        {
            if (endpoint.Contains(ConnectionString.Scheme, StringComparison.Ordinal))
                error = $"a {ConnectionString.Scheme} connection string must be the only endpoint";
            // The message does not echo the text, because it may contain a secret.
            else if (endpoint.Contains('@') && !endpoint.StartsWith('/'))
                error = $"a host name cannot contain @, and a connection string begins with {ConnectionString.Scheme}";
            else if (endpoint.IndexOf("://", StringComparison.Ordinal) is var scheme and >= 0)
                error = $"{Quoted(endpoint)}: write HOST:PORT, without {SecretMask.Hide(endpoint[..(scheme + 3)])}";
            else if (NodeAddress.IsPath(endpoint)) error = NodeAddress.FaultOfPath(endpoint);
            else if (!HostPort.TryParse(endpoint, out _)) error = FaultOfHost(endpoint, "HOST:PORT");
            if (error.Length == 0 && endpoints.Count(e => e == endpoint) > 1)
                error = $"{Quoted(endpoint)} is listed twice";
            if (error.Length > 0) return null;
        }

        return endpoints;
    }

    /// <summary>Says that a host lacks a form, and names the likely slip.</summary>
    internal static string FaultOfHost(string host, string form) => $"{Quoted(host)} is not {form}" + host switch
    {
        "" => ": name a host, or remove the extra comma",
        _ when LongWord().IsMatch(host) => $": a token goes into a whole {ConnectionString.Scheme} connection string",
        [not '[', ..] when host.Count(letter => letter == ':') > 1 =>
            ": put an IPv6 address in brackets, as in [::1]:7400",
        _ => "",
    };

    private static string Quoted(string text) =>
        LongWord().IsMatch(text) ? "a value that may be a secret" : $"'{text}'";

    /// <summary>A secret has one in any usual encoding, and a host name seldom does.</summary>
    [GeneratedRegex("[A-Za-z0-9+%]{20}")]
    private static partial Regex LongWord();
}
