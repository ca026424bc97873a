using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Services;

namespace KvStore.Core.Node.ServiceReports.Runtime;

/// <summary>Keeps a node's <see cref="ReportTable"/>, and exchanges its reports with the other nodes. Any thread.</summary>
internal sealed class ReportExchange(NodeContext node)
{
    private const int ReportsPerFrame = 64;

    private readonly Lock _gate = new();

    private readonly ReportTable _table = new(node.NowNs / 1_000_000);

    public long NowMs => node.NowNs / 1_000_000;

    public void Register(NodeServices services)
    {
        services.EveryHeartbeat(Relay);
        services.Every(5 * NodeServices.SecondNs, Expire);
        services.Handle([PeerFrame.ServiceReports], (_, _, _, body) => Receive(body));
    }

    /// <summary>Takes the report of a service. Returns why it is refused, or null.</summary>
    public RequestFault? Add(string token, ServiceReport report)
    {
        var received = ReceivedReport.Of(token, report, NowMs);
        lock (_gate)
        {
            if (_table.TryAdd(received, isFromService: true, received.ArrivedMs)) return null;
        }

        if (!report.HasMarks)
        {
            var service = Utf8Text.Display(Encoding.UTF8.GetBytes($"{report.Process.Title} on {report.Process.Host}"));
            var old = $"dropped the report of {service}, which runs under release 0.6: restart it";
            node.Log.Warn(old);
            return new RequestFault(KvError.UnsupportedVersion, old);
        }

        var owner = token is "" ? "clients without a token" : $"the token {token}";
        var problem = $"dropped a service's report, because the budget for reports of {owner} is exhausted";
        node.Log.Warn(problem);
        return new RequestFault(KvError.TooLarge, $"{problem}: spread the services over several tokens");
    }

    /// <inheritdoc cref="ReportTable.Read"/>
    public ServicesReply Read(byte[] prefix)
    {
        var self = node.Self.Value;
        lock (_gate) return _table.Read(self, prefix, NowMs);
    }

    /// <summary>Takes the reports that another node has sent.</summary>
    public void Adopt(ServicesReply share)
    {
        var nowMs = NowMs;
        lock (_gate)
        {
            foreach (var received in share.Reports) _table.TryAdd(received.Shifted(nowMs), isFromService: false, nowMs);
        }
    }

    private void Expire()
    {
        var tokens = node.Topology.Tokens ?? [];
        lock (_gate) _table.Expire(NowMs, name => name is not "" && !tokens.Any(token => token.Name == name));
    }

    /// <summary>A lost frame is not repeated, because the services repeat their reports.</summary>
    private void Relay()
    {
        List<ReceivedReport> batch;
        lock (_gate) batch = _table.TakeBatch();
        foreach (var reports in batch.Chunk(ReportsPerFrame))
        {
            using var rental = SpareBuffers.Rent(out var body);
            new ServicesReply(reports, []).Shifted(-NowMs).Encode(body);
            foreach (var peer in node.Topology.Members.Where(member => member.Id != node.Self))
                node.Transport.TrySend(peer.Id, PeerLane.Log, PeerFrame.ServiceReports, 0, body.Written);
        }
    }

    private void Receive(ReadOnlySpan<byte> body)
    {
        if (PeerBody.TryRead(body, ServicesReply.Decode, out var batch)) Adopt(batch);
    }
}
