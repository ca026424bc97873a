using System.Buffers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Services;

/// <summary>A client's requests about the reports of services.</summary>
internal static class ServiceRequests
{
    extension(KvClient client)
    {
        /// <summary>Gathers the reports of the services that watch a prefix.</summary>
        public async ValueTask<ServicesReply> ServicesAsync(byte[] prefix, CancellationToken cancellation)
        {
            var request = new OtherRequest(FrameType.Services, output => output.Write(prefix), isRepeatable: true);
            return await client.AskAsync(Target.AnyNode, request, ServicesReply.Decode, default, cancellation)
                .ConfigureAwait(false);
        }
    }
}
