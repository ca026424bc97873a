using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Etcd.Transport;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Etcd;

/// <summary>Describes the cluster as etcd would. Leader, term and size are those of the partition that has etcd's keys.</summary>
internal static class ClusterMethods
{
    /// <summary>The release whose behaviour the listener follows. Clients choose paths and features by it.</summary>
    private const string Version = "3.5.24";

    /// <summary>It also stands for an unknown size, because etcdctl 3.6 and 3.7 divide by the size.</summary>
    private const long MinSize = 1;

    private static readonly TimeSpan s_statusTimeout = TimeSpan.FromSeconds(1);

    public static HttpResponse VersionPage { get; } = Json($$"""{"etcdserver":"{{Version}}","etcdcluster":"3.5.0"}""");

    /// <summary>
    /// A caller without a token learns the leader, but nothing about the data or how often it changes.
    /// </summary>
    public static async Task<StatusResponse> StatusAsync(EtcdBackend node, EtcdExchange exchange)
    {
        if (exchange is { Login: null, Token.Length: > 0 }) throw EtcdAccess.InvalidToken;
        var status = await StatusAsync(node);
        return exchange.Login is not null ? status : new StatusResponse
        {
            Header = node.Header(term: status.RaftTerm),
            Version = Version,
            DbSize = MinSize,
            DbSizeInUse = MinSize,
            Leader = status.Leader,
            RaftTerm = status.RaftTerm,
            Errors = { status.Errors },
        };
    }

    /// <summary>Without a primary, the response has an error and no leader.</summary>
    public static async Task<StatusResponse> StatusAsync(EtcdBackend node)
    {
        StatusResponse status;
        try
        {
            status = await node.StatusAsync(s_statusTimeout);
        }
        catch (EtcdException failure)
        {
            var isOwn = failure.Message.StartsWith("kvd:", StringComparison.Ordinal);
            status = new StatusResponse { Header = node.Header(), Errors = { (isOwn ? failure : EtcdException.NoLeader).Message } };
        }

        status.DbSize = Math.Max(MinSize, status.DbSize);
        (status.Version, status.DbSizeInUse) = (Version, status.DbSize);
        return status;
    }

    /// <summary>Clients replace their endpoints by these URLs, so each must work as the call itself did.</summary>
    public static MemberListResponse Members(EtcdBackend node, EtcdExchange exchange)
    {
        if (node.Host.Cluster?.Topology is not { } topology) throw new EtcdException(GrpcCode.Unavailable, $"kvd: {node.Host.WhyNot.Message}");
        var (response, isEncrypted) = (new MemberListResponse { Header = node.Header() }, exchange.Connection.IsEncrypted);

        // A secured cluster takes a token in plain text only from its own host, so the other members are of no use to such a caller.
        var isAlone = topology.IsSecured && !isEncrypted;
        foreach (var member in topology.Members)
        {
            var address = !isAlone ? AddressOf(member, node, exchange.Connection) : member.Id == node.Host.Self ? CalledAddressOf(exchange.Http, node) : null;
            if (address is null) continue;
            response.Members.Add(new EtcdMember
            {
                ID = node.IdOf(member.Id),
                Name = member.Name,
                PeerURLs = { $"kvd://{member.Address}" },
                ClientURLs = { $"{(isEncrypted ? "https" : "http")}://{address}" },
            });
        }

        return response;
    }

    /// <summary>kvd has no quota, and so no alarm that an operator would have to disarm.</summary>
    public static EmptyResponse Alarms(EtcdBackend node, AlarmRequest request) => request.Action != AlarmRequest.Types.Action.Activate
        ? new EmptyResponse { Header = node.Header() }
        : throw new EtcdException(GrpcCode.Unimplemented, "kvd: there are no alarms: see 'kvctl cluster status'");

    /// <summary>An open cluster has no users and no roles. Some clients list them to check their connection.</summary>
    public static EmptyResponse UsersOrRoles(EtcdBackend node, EtcdExchange exchange) =>
        node.Host.Cluster is { Topology.IsSecured: true }
            ? throw EtcdMethods.Unimplemented(exchange.Http.Path.ToString())
            : new EmptyResponse { Header = node.Header() };

    public static AuthStatusResponse AuthStatus(EtcdBackend node) =>
        new() { Header = node.Header(), Enabled = node.Host.Cluster is { Topology.IsSecured: true }, AuthRevision = node.Host.TopologyVersion };

    private static string CalledAddressOf(HttpExchange http, EtcdBackend node) =>
        http.Authority.Length == 0 && HostPort.TryParse(ListenOf(node.Host.Self, node), out var listen)
            ? $"{listen with { Host = $"{http.Connection.LocalAddress}" }}"
            : http.Authority;

    /// <summary>Returns null if the member has no listener, or only one on a loopback address that is not the caller's.</summary>
    private static string? AddressOf(ClusterMember member, EtcdBackend node, EtcdConnection caller)
    {
        if (!HostPort.TryParse(ListenOf(member.Id, node), out var listen)
            || !HostPort.TryParse(member.Address, out var advertised)) return null;
        if (listen.Host is "0.0.0.0" or "::") return $"{listen with { Host = advertised.Host }}";
        return !listen.IsLoopback || (caller.IsLoopback && (advertised.IsLoopback || member.Id == node.Host.Self)) ? $"{listen}" : null;
    }

    private static string ListenOf(NodeId member, EtcdBackend node) => node.Host.EtcdListenOf(member)
        ?? throw new EtcdException(GrpcCode.Unavailable, "kvd: this node has not heard from the other members yet");

    private static HttpResponse Json(string text) => HttpResponse.Json(System.Text.Encoding.UTF8.GetBytes(text));
}
