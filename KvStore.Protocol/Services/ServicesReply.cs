using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>How complete a node's share of a <see cref="ServicesReply"/> is. The numbers go on the wire.</summary>
internal enum ReportCoverage : byte
{
    /// <summary>The node has not answered.</summary>
    Missing = 0,

    Complete = 1,

    /// <summary>The node has not run long enough to have a report of each service.</summary>
    Starting = 2,

    /// <summary>The node has recently dropped a report for the prefix, because a budget was exhausted.</summary>
    Dropping = 3,
}

/// <summary>
/// The last reports of the services that watch a prefix. The body of the request is that prefix.
/// <code>list of reports, list of nodes: u16 number, u8 coverage; u8 1 = restricted</code>
/// </summary>
/// <param name="IsRestricted">Whether the caller's token may not read all that the answer depends on.</param>
internal sealed record ServicesReply(
    IReadOnlyList<ReceivedReport> Reports, IReadOnlyList<(ushort Node, ReportCoverage Coverage)> Nodes,
    bool IsRestricted = false)
{
    /// <summary>Keeps the last report of each process. Its earliest arrival has the least transit time in it.</summary>
    public static ServicesReply Merge(IReadOnlyList<ServicesReply> answers) => new(
        [
            .. answers.SelectMany(answer => answer.Reports).GroupBy(report => report.Key)
                .Select(copies => copies.MaxBy(copy => (copy.Report.Sequence, -copy.ArrivedMs))!),
        ],
        [.. answers.SelectMany(answer => answer.Nodes)]);

    /// <inheritdoc cref="ReceivedReport.Shifted"/>
    public ServicesReply Shifted(long byMs) => this with { Reports = [.. Reports.Select(one => one.Shifted(byMs))] };

    /// <summary>Removes what a token may not see. A monitor sees all services, without prefixes and reasons.</summary>
    /// <remarks>The times must be those of a message.</remarks>
    /// <param name="prefix">That of the request.</param>
    public ServicesReply SeenBy(AccessToken? token, byte[] prefix)
    {
        if (token is null) return this;
        var isRestricted = !MayRead(prefix);
        var visible = new List<ReceivedReport>();
        foreach (var received in Reports)
        {
            var report = received.Report;
            var parts = report.Sources.ToLookup(part => MayRead(part.Source.Prefix));
            var isJudged = report.State != ServiceState.Stopped || received.IsRecent(0);
            isRestricted |= isJudged && parts[false].Any(part => part.Source.Overlaps(prefix));

            // The reason may name a key of a hidden prefix.
            if (parts.Contains(false)) report = report with { Sources = [.. parts[true]], Reason = "" };
            if (parts[true].Any(part => part.Source.Overlaps(prefix)) || (token.Role, prefix) is (AccessRole.Monitor, []))
                visible.Add(received with { Report = report });
        }

        return new(visible, Nodes, isRestricted);

        bool MayRead(byte[] keys) => token.Allows(AccessRole.Read) && token.Covers(keys, writes: false);
    }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Reports, ReceivedReport.Write);
        writer.List(Nodes, static (ref element, node) =>
        {
            element.UInt16(node.Node);
            element.UInt8((byte)node.Coverage);
        });
        writer.Bool(IsRestricted);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ServicesReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new ServicesReply(
            reader.ReadList(ReceivedReport.Read, ushort.MaxValue),
            reader.ReadList(static (ref node) => (node.ReadUInt16(), (ReportCoverage)node.ReadUInt8()), ushort.MaxValue),
            reader.ReadBool());
    }
}
