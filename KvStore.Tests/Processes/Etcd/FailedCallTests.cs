using KvStore.Core.Node.Etcd.Messages;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.RawHttp2;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>A gRPC call can fail before its request has arrived, as most refused calls of a burst do.</summary>
[Parallelizable]
internal sealed class FailedCallTests
{
    /// <summary>The head of a message of 16 MiB.</summary>
    private static readonly byte[] s_tooLarge = [0, 1, 0, 0, 0];

    /// <summary>Otherwise Kestrel would reset the stream, and close the connection for its late data.</summary>
    [Test]
    public void A_call_with_one_message_ends_after_its_request()
    {
        using var client = Fail("KV/Put");
        for (byte stream = 5; stream < 25; stream += 2) AskStatus(client, stream);
        client.Send(Data, EndStream, 3, new byte[1000]);
        client.Await(Headers).ShouldBe(3);
    }

    [Test]
    public void A_call_that_may_be_a_stream_ends_at_once([Values("Watch/Watch", "KV/Unknown")] string method)
    {
        using var client = Fail(method);
        Should.CompleteIn(() => client.Await(Reset), Eventually.Promptly).ShouldBe(3);
    }

    private static RawHttp2 Fail(string method)
    {
        var client = new RawHttp2(SharedCluster.Open.Nodes[0].EtcdPort!.Value);
        AskStatus(client, 1);
        client.Send(Headers, EndHeaders, 3, HeadersOf(method, token: ""));
        client.Send(Data, 0, 3, s_tooLarge);
        return client;
    }

    private static void AskStatus(RawHttp2 client, byte stream)
    {
        client.Call(stream, "Auth/AuthStatus", new EmptyRequest());
        client.Await(Headers).ShouldBe(stream);
    }
}
