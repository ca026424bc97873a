using System.Buffers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>A client's requests about the reports of services.</summary>
internal static class ServiceRequests
{
    extension(KvClient client)
    {
        /// <summary>Gathers the reports of the services that watch a prefix. Older nodes are not asked.</summary>
        public async ValueTask<ServicesReply> ServicesAsync(byte[] prefix, CancellationToken cancellation)
        {
            if (!await client.TakesReportsAsync(default, cancellation).ConfigureAwait(false))
                return new([], [(0, ReportCoverage.Unsupported)]);
            var request = new OtherRequest(FrameType.Services, output => output.Write(prefix), isRepeatable: true);
            return await client.AskAsync(Target.AnyNode, request, ServicesReply.Decode, default, cancellation)
                .ConfigureAwait(false);
        }

        /// <summary>Whether all nodes know reports. An upgrade may have ended since the last topology.</summary>
        public async ValueTask<bool> TakesReportsAsync(TimeSpan timeout, CancellationToken cancellation) =>
            client.KnownTopology is { Level.Trial: >= FeatureLevel.ServiceReports }
            || await client.FetchTopologyAsync(timeout, cancellation).ConfigureAwait(false)
                is { Level.Trial: >= FeatureLevel.ServiceReports };
    }
}
