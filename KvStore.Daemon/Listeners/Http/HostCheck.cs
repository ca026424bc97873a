using System.Net;
using System.Net.Sockets;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// Decides under which names the HTTP port answers. A web page can point its own name at this port (DNS rebinding), and then read the answers through
/// the browser of an operator. Its requests still carry that name in the Host field.
/// </summary>
/// <param name="ownNames">The names that the configuration and the cluster give this node. "*" stands for every name.</param>
/// <param name="systemNames">The full names of this host. Asked only for a name that is otherwise unknown, because a name server may be slow.</param>
internal sealed class HostCheck(Func<IEnumerable<string>> ownNames, Func<Task<string[]>> systemNames)
{
    /// <summary>These domains cannot be registered in the public DNS.</summary>
    private static readonly string[] s_privateDomains = [".localhost", ".localdomain", ".local", ".internal", ".home.arpa"];

    private Task<string[]>? _systemNames;

    /// <summary>Accepts addresses and private names only.</summary>
    public static HostCheck Default { get; } = new(() => [], () => Task.FromResult<string[]>([]));

    /// <summary>The canonical name of this host and its aliases, as <c>hostname -f</c> finds them. None if the resolver fails.</summary>
    public static async Task<string[]> SystemNamesAsync()
    {
        try
        {
            var entry = await Dns.GetHostEntryAsync(Dns.GetHostName());
            return [Dns.GetHostName(), entry.HostName, .. entry.Aliases];
        }
        catch (SocketException)
        {
            return [];
        }
    }

    /// <param name="authority">"host" or "host:port" of the request. Empty if it names none, which no browser does.</param>
    /// <param name="local">The address at which the request arrived.</param>
    public async Task<bool> AllowsAsync(string path, string authority, IPAddress local)
    {
        // Load balancers send any name, and probes reveal little. An operator who opens the port to the network scrapes it under aliases.
        if (path is "/livez" or "/readyz" || (path is "/metrics" or "/clusterz" && !IPAddress.IsLoopback(local))) return true;
        var host = authority is ['[', ..] ? authority[1..].Split(']')[0] : authority.Split(':')[0];
        if (IPAddress.TryParse(host, out _) || !host.Contains('.')) return true;
        host = host.TrimEnd('.');
        if (s_privateDomains.Any(domain => host.EndsWith(domain, StringComparison.OrdinalIgnoreCase)) || ownNames().Any(Matches)) return true;
        if (_systemNames is null or { IsCompletedSuccessfully: true, Result: [] }) _systemNames = systemNames();
        return (await _systemNames).Any(Matches);

        bool Matches(string name) => name == "*" || name.TrimEnd('.').Equals(host, StringComparison.OrdinalIgnoreCase);
    }
}
